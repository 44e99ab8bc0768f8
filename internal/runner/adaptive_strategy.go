package runner

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"coup/nemesis"
)

// An episode is a fault and its follow-ups. The adaptive schedule plays one episode after another, and lets the cluster
// recover in between.
type episode []move

// A move is one fault of an episode.
type move struct {
	fault string
	after cue
	delay time.Duration // from the cue to the fault
	hold  hold
}

// A cue is the condition on which a fault starts.
type cue int

const (
	whenRecovered cue = iota // all nodes have caught up and clients have made progress
	whenHealed               // the previous fault is gone, and the cluster is still recovering
	whenServing              // the target of the previous fault serves again, with a repaired log or a new snapshot
)

// A hold says when a fault is healed: after atLeast, and when clients have then done what the other fields ask for.
type hold struct {
	atLeast time.Duration
	writes  int  // successful changes
	full    bool // enough operations of each type for the window to count as tested
}

// A strategy makes episodes that aim at one family of bugs. It relies only on what replicated systems have in common.
type strategy struct {
	name  string
	share float64 // of the run's time, relative to the other strategies
	// faults start its episodes, each as often as it is listed. nil stands for all faults that no strategy lists.
	faults []string
	plan   func(d dice, fault string) episode
}

var strategies = []strategy{
	{"failover", 24, []string{"isolate-leader", "isolate-leader", "pause-leader", "pause-leader", "kill-isolated-leader"},
		func(d dice, fault string) episode {
			// Healing as soon as the next leader commits lets the old one act on requests and leases that are still valid.
			e := episode{{fault: fault, hold: hold{writes: pick(d, 1, 4, 12)}}}
			return append(e, pick(d, nil, d.killAgain(), d.killAgain(), d.hitNewLeader())...)
		}},
	{"power loss", 10, []string{"kill-all"}, func(d dice, fault string) episode {
		again := episode{{fault: fault, after: whenServing, delay: d.upTo(200 * time.Millisecond)}}
		return append(episode{{fault: fault}}, pick(d, again, again, d.hitNewLeader(), d.killRecovering())...)
	}},
	{"lagging node", 14, []string{"kill-node"}, func(d dice, fault string) episode {
		// A long absence makes the leader compact its log, so that the node needs a snapshot.
		e := episode{{fault: fault, hold: hold{atLeast: d.absence(), writes: 1}}}
		return slices.Concat(e, d.killAgain(), pick(d, nil, d.killAgain(), d.killRecovering()))
	}},
	{"election", 10, []string{"stale-candidate", "stale-candidate", "leader-churn"}, func(d dice, fault string) episode {
		if fault == "leader-churn" {
			return episode{{fault: fault, hold: hold{atLeast: 2*d.failover + d.upTo(d.failover)}}}
		}
		return episode{{fault: fault, hold: hold{atLeast: 700 * time.Millisecond, writes: 1}}}
	}},
	{"disk", 10, []string{"torn-write", "torn-write", "torn-write", "fail-fsync", "fail-fsync", "fail-write", "full-disk"},
		func(d dice, fault string) episode {
			// The second restart shows whether the first one repaired the files.
			return append(episode{{fault: fault}}, d.killAgain()...)
		}},
	{"clock", 5, []string{"rewind-leader", "rewind-leader", "rewind-leader", "jump-clock", "strobe-clock"},
		func(d dice, fault string) episode { return episode{{fault: fault, hold: hold{writes: 12}}} }},
	{"crash point", 22, []string{"crash-point"}, func(d dice, fault string) episode { return episode{{fault: fault}} }},
	{"reconfiguration", 10, []string{"concurrent-reconfig"}, func(d dice, fault string) episode {
		return append(episode{{fault: fault, hold: hold{atLeast: 3 * d.failover}}}, d.killAgain()...)
	}},
	{"other", 12, nil, func(d dice, fault string) episode {
		// A system whose leader's disk hangs may wait for that disk, so slow-fsync is not held until clients make progress.
		return episode{{fault: fault, hold: hold{atLeast: d.failover + d.upTo(d.failover), full: fault != "slow-fsync"}}}
	}},
}

// dice makes the random choices of one episode.
type dice struct {
	*rand.Rand
	failover time.Duration // as measured so far
	elapsed  time.Duration // since the workload began
}

func pick[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }

func (d dice) upTo(limit time.Duration) time.Duration {
	return time.Duration(d.Int64N(int64(limit) + 1))
}

// absence returns how long a node stays away. Absences grow with the run, for systems that seldom compact their logs.
func (d dice) absence() time.Duration {
	return 3*time.Second + d.upTo(pick(d, 2*time.Second, max(2*time.Second, d.elapsed/15)))
}

// killAgain kills the previous target just after it has caught up.
func (d dice) killAgain() episode {
	return episode{{fault: "kill-node", after: whenServing, delay: d.upTo(200 * time.Millisecond)}}
}

// killRecovering kills the previous target while it starts or catches up.
func (d dice) killRecovering() episode {
	return episode{{fault: "kill-node", after: whenHealed, delay: d.upTo(300 * time.Millisecond)}}
}

// hitNewLeader hits the next leader as soon as there is one.
func (d dice) hitNewLeader() episode {
	return episode{{fault: pick(d, "kill-leader", "isolate-leader"), after: whenHealed, hold: hold{writes: 1}}}
}

// rotation divides a run's time among the strategies by their shares, and a strategy's episodes among its faults.
type rotation struct {
	random *rand.Rand
	turns  []*strategyTurn
}

type strategyTurn struct {
	strategy
	spent float64  // seconds, divided by the share
	deck  []string // faults that are still to come before any repeats
}

// usualEpisode is roughly how many seconds an episode takes. It scales the random order in which strategies start.
const usualEpisode = 2

func newRotation(random *rand.Rand, faults []nemesis.Fault) *rotation {
	r, unlisted := &rotation{random: random}, nemesis.Names(faults)
	for _, s := range strategies {
		listed := s.faults
		if s.faults = nil; listed == nil {
			listed = unlisted
		}
		for _, name := range listed {
			if i := slices.IndexFunc(faults, func(f nemesis.Fault) bool { return f.Name == name }); i >= 0 {
				s.faults = append(s.faults, slices.Repeat([]string{name}, nemesis.Slots(faults[i]))...)
			}
		}
		unlisted = nemesis.Without(unlisted, s.faults...)
		r.turns = append(r.turns, &strategyTurn{strategy: s, spent: random.Float64() * usualEpisode / s.share})
	}
	return r
}

// next returns the strategy that is furthest behind its share, and its next fault. It returns nil if no fault is left.
func (r *rotation) next() (*strategyTurn, string) {
	r.turns = slices.DeleteFunc(r.turns, func(t *strategyTurn) bool { return len(t.faults) == 0 })
	if len(r.turns) == 0 {
		return nil, ""
	}
	t := slices.MinFunc(r.turns, func(a, b *strategyTurn) int { return cmp.Compare(a.spent, b.spent) })
	if len(t.deck) == 0 {
		t.deck = nemesis.Shuffled(t.faults, r.random)
	}
	fault := t.deck[0]
	t.deck = t.deck[1:]
	return t, fault
}

// drop takes a fault out of the rotation.
func (r *rotation) drop(fault string) {
	for _, t := range r.turns {
		t.faults, t.deck = nemesis.Without(t.faults, fault), nemesis.Without(t.deck, fault)
	}
}
