package nemesis

import (
	"context"
	"slices"
)

// An ExitTracker is a View that knows the leaders that have exited as planned, and that wait for the active fault.
type ExitTracker interface {
	ExitedLeaders() []string
	LeaderRestarted(node string)
}

// RestartExitedLeaders restarts the leaders that have exited as planned, except those in spared. The run leaves them
// down while a fault is busy or has claimed their processes, so a fault that needs a quorum must call it.
func (s *Scene) RestartExitedLeaders(ctx context.Context, spared ...string) error {
	view, tracks := s.View.(ExitTracker)
	if !tracks {
		return nil
	}
	for _, node := range Without(view.ExitedLeaders(), spared...) {
		if !slices.Contains(IDs(s.Cluster), node) {
			continue
		}
		if err := (Executor{s.Cluster}).Revive(ctx, node); err != nil {
			return err
		}
	}
	return nil
}
