package nemesis

import (
	"context"
	"time"

	"coup/cluster"
)

// crashBridge leaves one node as the only link between two halves, and crashes it repeatedly.
var crashBridge = Fault{
	Name: "crash-bridge", Summary: "partition the cluster into two halves joined by a single node, and crash that node " +
		"repeatedly",
	Details: "Each half can form a majority with the bridge node. If that node loses any state in a crash, two leaders " +
		"can be elected.",
	Affects: SomeTargets,
	Class:   ClassProcess, Evidence: []Evidence{OfDeath, OfLinks}, Groups: []string{"process"}, Instant: true,
	Minimum: 3, Uses: []Ability{ToCut, ToKill}, Proof: ProbesProof + "; " + killProof,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		bridge, links := bridged(IDs(s.Cluster), s.Leader, s.Rand)
		if err := Claim(s.View, ClaimLinks, Resource{TheProcess, bridge[0]}); err != nil {
			return nil, Skipped(err)
		}
		cut, outcome := CutLinks(ctx, s.Cluster, bridge, links)
		f := Compose(s.Cluster, cut)
		if outcome.Result != ResultInstalled {
			return f, outcome
		}
		down, after, err := KillNodes(ctx, s.Cluster, bridge)
		f.Parts, outcome.Processes = append(f.Parts, down), after
		if err != nil {
			return f, outcome.Unless(err)
		}
		up, crashes := false, 1
		f.Rests = DrawRhythm(s.Rand).both
		f.Step = func(ctx context.Context) (err error) { // each step restarts the node or kills it again
			if up {
				err = ensureDead(ctx, s.Cluster.(cluster.Killer), bridge[0])
			} else {
				err = down.Revive(ctx, bridge[0])
			}
			if err == nil && up {
				crashes++
			}
			up = up == (err != nil)
			return err
		}
		return f.Tells(func(healed *Outcome) { healed.Crashes = crashes }), outcome
	},
}

// A rhythm is a repeating sequence of downtimes and uptimes for a node.
type rhythm [64]struct{ down, up time.Duration }

// DrawRhythm returns a random sequence of downtimes from 50 to 400 ms and uptimes from 300 to 1500 ms.
func DrawRhythm(rng Rand) *rhythm {
	var r rhythm
	for i := range r {
		r[i].down = DrawTime(rng, 50*time.Millisecond, 400*time.Millisecond)
		r[i].up = DrawTime(rng, 300*time.Millisecond, 1500*time.Millisecond)
	}
	return &r
}

func (r *rhythm) Downs(turn int) time.Duration { return r[turn%len(r)].down }
func (r *rhythm) Ups(turn int) time.Duration   { return r[turn%len(r)].up }

func (r *rhythm) both(turn int) time.Duration {
	if turn%2 == 0 {
		return r.Downs(turn / 2)
	}
	return r.Ups(turn / 2)
}
