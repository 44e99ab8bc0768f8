package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// messages describes a fault that drops, delays or duplicates Raft messages on all nodes. Degraded links cannot do
// that, because TCP delivers data in order and exactly once.
type messages struct {
	draw      func(rng nemesis.Rand) cluster.MessageFaults
	parameter nemesis.Parameter[cluster.Degradation]
	set       cluster.Degradation // set by the user; if zero, the value is random
	// hit returns how many messages were affected.
	hit func(cluster.MessageCounts) uint64
}

// The limits of a message delay.
const (
	leastLate = 10 * time.Millisecond
	mostLate  = 3 * time.Second
)

// randomDelay picks the maximum delay, from a fraction of an election timeout to more than one.
func randomDelay(rng nemesis.Rand) time.Duration {
	return nemesis.DrawTime(rng, 100*time.Millisecond, time.Second)
}

// randomDelayedShare picks the share of messages to delay. Half of the time it is all of them, as on a slow network.
func randomDelayedShare(rng nemesis.Rand) float64 {
	if rng.IntN(2) == 0 {
		return 1
	}
	return randomShare(rng, 5, 40)
}

// randomShare returns a random fraction from least to most percent, inclusive.
func randomShare(rng nemesis.Rand, least, most int) float64 {
	return float64(least+rng.IntN(most-least+1)) / 100
}

// on fills in f so that it applies m.
func (m messages) on(f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.KeepsQuorum, f.Minimum, f.Failpoints, f.Uses = nemesis.ClassMessages, []string{"messages"}, true, 3,
		true, []nemesis.Ability{nemesis.ToBreak}
	f.Leaderless = true
	f.Proof, f.Do = "a node counts the affected messages; after healing, no message is affected or held", m.install
	f.Value = m.parameter.Value(m.set, func(set cluster.Degradation) nemesis.Fault {
		other := m
		other.set = set
		return other.on(f)
	})
	f.Value.Meaning += nemesis.OrDrawn
	return f
}

// faults picks random message faults, and overrides them with any value that the user set.
func (m messages) faults(rng nemesis.Rand) cluster.MessageFaults {
	f := m.draw(rng)
	f.Seed = uint64(rng.IntN(1 << 30))
	if m.set.Delay > 0 {
		f.Longest = m.set.Delay
	}
	for _, share := range []*float64{&f.Lost, &f.Twice} {
		if *share > 0 && m.set.Share > 0 {
			*share = m.set.Share
		}
	}
	return f
}

// install claims nothing, so every other fault may act on the same nodes and links.
func (m messages) install(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	a := &messageFault{
		Cluster: s.Cluster, breaker: s.Cluster.(cluster.Breaker),
		faults: m.faults(s.Rand),
	}
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled}
	var before map[string]cluster.Failpoints
	err := a.Prove(ctx, func(ctx context.Context) (err error) {
		before, err = a.order(ctx, a.faults)
		return err
	})
	if err == nil {
		err = a.ProveWithin(ctx, primitive.WriteTime, func(ctx context.Context) (err error) {
			if outcome.Failpoints, err = a.order(ctx, a.faults); err != nil {
				return err
			}
			for id, now := range outcome.Failpoints {
				if was, known := before[id]; known && m.hit(now.Messages.Counts) > m.hit(was.Messages.Counts) {
					return nil
				}
			}
			return errors.New("no node reports an affected message")
		})
	}
	f := nemesis.Compose(s.Cluster, a)
	f.Rests, f.Step, f.Lasting = nemesis.Regularly(500*time.Millisecond), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, commandTimeout)
		defer cancel()
		_ = a.set(ctx) // if this fails, the next step retries
		return nil
	}, true
	return f, outcome.Unless(err)
}

// messageFault is an active message fault.
type messageFault struct {
	nemesis.Executor
	breaker cluster.Breaker
	faults  cluster.MessageFaults
	only    string // the only affected node; if empty, all nodes, including future ones
}

// order sets the faults on every affected running node, and returns the nodes' reports. A node that restarts has no
// faults until the next call.
func (a *messageFault) order(ctx context.Context, f cluster.MessageFaults) (map[string]cluster.Failpoints, error) {
	failpoints := map[string]cluster.Failpoints{}
	for i, id := range nemesis.IDs(a.Cluster) {
		if a.only != "" && id != a.only {
			continue
		}
		state, err := a.breaker.Process(ctx, id)
		if err != nil {
			return failpoints, err
		}
		if state.State == "dead" || state.State == "paused" && f != (cluster.MessageFaults{}) {
			continue
		}
		own := f
		if f != (cluster.MessageFaults{}) {
			own.Seed += uint64(i) // nodes must not all lose the same messages
		}
		r, err := a.breaker.Failpoints(ctx, id)
		if err == nil && r.Messages.Faults != own {
			r, err = a.breaker.BreakMessages(ctx, id, own)
		}
		if err == nil && r.Messages.Faults != own {
			err = fmt.Errorf("the message faults of %s should be %+v, but are %+v", id, own, r.Messages.Faults)
		}
		if err != nil {
			return failpoints, err
		}
		failpoints[id] = r
	}
	return failpoints, nil
}

// set applies the faults, including to nodes that have been added or restarted.
func (a *messageFault) set(ctx context.Context) error {
	_, err := a.order(ctx, a.faults)
	return err
}

// Heal implements Installed. It verifies that no node has message faults or is still holding a delayed message.
func (a *messageFault) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := a.Healing(ctx)
	defer cancel()
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed}
	err := a.ProveWithin(ctx, nemesis.ProofTime+a.faults.Longest, func(ctx context.Context) (err error) {
		if outcome.Failpoints, err = a.order(ctx, cluster.MessageFaults{}); err != nil {
			return err
		}
		for id, now := range outcome.Failpoints {
			if held := now.Messages.Counts.Waiting; held > 0 {
				return fmt.Errorf("%s still holds %d messages", id, held)
			}
		}
		return nil
	})
	return outcome.Unless(err)
}
