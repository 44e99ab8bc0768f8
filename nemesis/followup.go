package nemesis

import (
	"context"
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
