package bisect

import (
	"context"
	"path/filepath"
	"time"

	"coup/checker"
	"coup/internal/campaign/exactreplay"
	"coup/internal/campaign/replay"
	"coup/internal/judge/recurrence"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// UseTest makes the search minimize a failure of a run that couptest.Simulate wrote.
func (s *Search) UseTest(test *exactreplay.Recording, target checker.Failure) {
	s.UseSimulation(test.Faults, target, func(ctx context.Context, faults []nemesis.Planned) (runner.Conclusion, error) {
		order := test.Order
		// The search deletes most of its runs, so none of them may become the user's latest run.
		order.Results = filepath.Join(order.Results, replay.MinimizedName)
		order.Schedule = append([]nemesis.Planned{}, faults...) // nil would let the seed choose
		done, err := order.Test.Do(ctx, order)
		if err != nil {
			return runner.Conclusion{}, err
		}
		return replay.ConclusionOfTest(context.WithoutCancel(ctx), done)
	})
}

// UseSimulation makes the search minimize a failure of a deterministic run, which simulate repeats with other faults.
func (s *Search) UseSimulation(recorded []nemesis.Planned, target checker.Failure,
	simulate func(context.Context, []nemesis.Planned) (runner.Conclusion, error)) {
	s.Recorded, s.Exact = Candidate{Faults: recorded}, true
	s.Run = func(ctx context.Context, c Candidate, _ time.Duration) (Outcome, error) {
		trial := replay.Trial{Change: recurrence.FewerFaults, Script: replay.Script{Faults: c.Faults}}
		result, err := replay.Exact(target).Try(trial, func(script replay.Script) (runner.Conclusion, error) {
			return simulate(ctx, script.Faults)
		})
		o := outcomeOf(result)
		o.Dir = result.Dir
		return o, err
	}
}
