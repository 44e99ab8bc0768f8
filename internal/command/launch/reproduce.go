package launch

import (
	"cmp"
	"context"
	"time"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/command/testbed"
	"coup/internal/judge/recurrence"
	"coup/internal/results/web"
	"coup/internal/run/runner"
)

// Attempts limits the search for a recorded failure.
type Attempts struct {
	Once   bool          // inject all recorded faults once, at their recorded times
	Budget time.Duration // how long to keep trying; 0 for the default
}

// Reproduce looks for a failure of the loaded run. It calls retrying with each result after which it tries again.
func (r *Replay) Reproduce(stopCtx, killCtx context.Context, e testbed.Environment, observer runner.Observer,
	target checker.Failure, limit Attempts, retrying func(replay.Result)) (result replay.Result, err error) {
	trial := replay.Trial{Change: recurrence.AnotherBuild}
	asRecorded := func(replay.Script) (runner.Conclusion, error) {
		return r.run.Conclude(stopCtx, killCtx, e, observer)
	}
	if e.Name == testbed.Simulator {
		return replay.Exact(target).Try(trial, asRecorded)
	}
	r.Recording.Budget = limit.Budget
	// With --once, a run whose history was deleted can still be replayed.
	if err := r.Recording.Focus(target); err != nil && !limit.Once {
		return result, err
	}
	play := func(script replay.Script) (runner.Conclusion, error) {
		attempt := r.fork()
		if err := attempt.follow(script); err != nil {
			return runner.Conclusion{}, err
		}
		return attempt.run.Conclude(stopCtx, killCtx, e, observer)
	}
	if limit.Once {
		result, err = r.Recording.Try(trial, asRecorded)
	} else {
		result, err = r.Recording.Reproduce(stopCtx, cmp.Or(limit.Budget, r.Recording.DefaultBudget()), play, retrying)
	}
	if err == nil {
		err = result.Qualify(killCtx)
		_ = web.WriteIndex(r.run.Options.Results) // the verdict may have changed
	}
	return result, err
}
