package launch

import (
	"cmp"
	"context"
	"time"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/campaign/soak"
	"coup/internal/command/testbed"
	"coup/internal/judge/recurrence"
	"coup/internal/results/web"
	"coup/internal/run/runner"
)

// Attempts limits the search for a recorded failure.
type Attempts struct {
	Once   bool          // inject all recorded faults once, at their recorded times
	Budget time.Duration // how long to keep trying; 0 for the default
	// Aging is called with the soak that ages a cluster, before anything runs. It may set the soak's callbacks.
	Aging func(*soak.Soak)
}

// Reproduce looks for a failure of the loaded run. It calls retrying with each result after which it tries again.
func (r *Replay) Reproduce(stopCtx, killCtx context.Context, e testbed.Environment, observer runner.Observer,
	target checker.Failure, limit Attempts, retrying func(replay.Result)) (result replay.Result, err error) {
	trial := replay.Trial{Change: recurrence.AnotherBuild}
	asRecorded := func(replay.Script) (runner.Conclusion, error) {
		return r.run.Conclude(stopCtx, killCtx, e, observer)
	}
	if e.Name == testbed.Simulator {
		_ = r.Recording.Focus(target) // only the age matters, and most of that is in run.json
		if result, err = r.Recording.Simulated().Try(trial, asRecorded); err != nil {
			return result, err
		}
		return result, r.qualify(killCtx, &result)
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
		if result, err = r.Recording.Try(trial, asRecorded); err != nil {
			return result, err
		}
		return result, r.qualify(killCtx, &result)
	}
	budget := cmp.Or(limit.Budget, r.Recording.DefaultBudget())
	var aging soak.Soak
	if r.Recording.Info.Window != nil {
		if aging, err = r.agingSoak(stopCtx, e, budget); err != nil {
			return result, err
		}
		if limit.Aging != nil {
			limit.Aging(&aging)
		}
	}
	if result, err = r.Recording.Reproduce(stopCtx, budget, play, retrying); err != nil {
		return result, err
	}
	if err := r.qualify(killCtx, &result); err != nil || stopCtx.Err() != nil || !r.Recording.NeedsAging(result) {
		return result, err
	}
	retrying(result)
	result, err = r.reproduceAged(stopCtx, killCtx, aging)
	_ = web.WriteIndex(r.run.Options.Results) // the soak's own report covers write errors
	return result, err
}

// qualify calls result.Qualify, and updates the index of the results.
func (r *Replay) qualify(ctx context.Context, result *replay.Result) error {
	result.Unchanged = result.Answer() == recurrence.Absent && r.unchanged(result.Dir)
	err := result.Qualify(ctx)
	_ = web.WriteIndex(r.run.Options.Results) // the verdict may have changed
	return err
}

// unchanged reports whether the run in dir has tested the build that failed, so that its pass shows no fix.
func (r *Replay) unchanged(dir string) bool {
	return !r.Changed && r.Recording.SameBuild(dir, r.CurrentBuild)
}
