package nemesis

import (
	"context"
	"slices"
	"time"
)

// killNode kills a random node, or one that the previous fault hit.
var killNode = newKillNode()

func newKillNode() Fault {
	f := Killing.to(func(s *Scene) []string {
		nodes := IDs(s.Cluster)
		previous := s.PreviousTargets
		if preferred := Without(previous, Without(previous, nodes...)...); len(preferred) > 0 {
			nodes = preferred
		}
		return s.preferred(Shuffled(nodes, s.Rand))[:1]
	}, Fault{
		Name: "kill-node", Strategy: "lagging node",
		Summary:     "kill one node with SIGKILL, whether or not there is a leader; it restarts later",
		Details:     "As a follow-up in the adaptive schedule, it kills a node that the previous fault targeted.",
		KeepsQuorum: true, Leaderless: true, OnRequest: true,
	})
	f.Groups, f.Instant = nil, false
	return f
}

// Following returns the fault as a follow-up to one that hit the given nodes. See Scene.PreviousTargets.
func (f Fault) Following(targets []string) Fault {
	do := f.Do
	f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
		s.PreviousTargets = targets
		return do(ctx, s)
	}
	return f
}

// killIsolatedLeader leaves a node with uncommitted entries on its disk, and makes it recover without its peers.
var killIsolatedLeader = Fault{
	Name: "kill-isolated-leader", Strategy: "failover",
	Summary: "partition the leader from all other nodes, kill it within 400 ms, and restart it before the partition ends",
	Details: "Entries that the leader accepted while partitioned are on its disk, but are never committed.",
	Class:   ClassNetwork, Role: Role{RoleLeader, "isolated"}, KeepsQuorum: true, OnRequest: true, Minimum: 3,
	Uses: []Ability{ToCut, ToKill}, Takes: []Resource{ClaimLinks}, Proof: cutProof + "; " + killProof,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		leader := []string{s.Leader}
		if err := Claim(s.View, Resource{TheProcess, s.Leader}); err != nil {
			return nil, Skipped(err)
		}
		partition, outcome := CutLinks(ctx, s.Cluster, leader, Between(leader, s.others()))
		f := Compose(s.Cluster, partition)
		f.Rests = Regularly(DrawTime(s.Rand, 100*time.Millisecond, 400*time.Millisecond))
		f.Step = func(ctx context.Context) error {
			down, _, err := KillNodes(ctx, s.Cluster, leader)
			f.Step, f.Parts = nil, slices.Insert(f.Parts, 0, Installed(down))
			if err == nil {
				f.Tells(func(healed *Outcome) { healed.Crashes = 1 })
			}
			return err
		}
		return f, outcome
	},
}

// pauseIsolatedLeader finds a leader that serves reads without confirming that it still leads. After a plain pause, the
// messages of the next leader are waiting for it, and usually depose it before a client's request is handled.
var pauseIsolatedLeader = Fault{
	Name: "pause-isolated-leader", Strategy: "failover",
	Summary: "pause the leader and partition it from all other nodes; it resumes 250 ms before the partition ends",
	Details: "When it resumes, only clients can reach it, and it has not noticed that it was replaced.",
	Class:   ClassProcess, Role: Role{RoleLeader, "paused and isolated"}, KeepsQuorum: true, Halts: true, OnRequest: true,
	Minimum: 3, RealNodes: true, Evidence: []Evidence{OfFreezing, OfLinks},
	Uses: []Ability{ToFreeze, ToCut, toWait}, Takes: []Resource{ClaimLinks}, Proof: pauseProof + "; " + cutProof,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		leader := []string{s.Leader}
		if err := Claim(s.View, Resource{TheProcess, s.Leader}); err != nil {
			return nil, Skipped(err)
		}
		paused, frozen := Freezing.Hit(ctx, s.Cluster, leader)
		if frozen.Result != ResultInstalled {
			return paused, frozen
		}
		partition, outcome := CutLinks(ctx, s.Cluster, leader, Between(leader, s.others()))
		f := Compose(s.Cluster, paused).Then(func(ctx context.Context, _ *Outcome) error {
			Pause(ctx, 250*time.Millisecond)
			return nil
		})
		f.Parts = append(f.Parts, partition)
		return f, frozen.and(outcome)
	},
}

// Within returns the fault with a limit on the time that its installation and its proof may take.
func (f Fault) Within(limit time.Duration) Fault {
	do := f.Do
	f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return do(ctx, s)
	}
	return f
}
