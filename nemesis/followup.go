package nemesis

import (
	"context"
	"time"
)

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
