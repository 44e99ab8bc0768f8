package bisect

import (
	"context"
	"path/filepath"
	"time"

	"coup/checker"
	"coup/internal/campaign/exactreplay"
	"coup/internal/campaign/replay"
	"coup/nemesis"
)

// UseTest makes the search minimize a failure of a run that couptest.Simulate wrote.
func (s *Search) UseTest(test *exactreplay.Recording, target checker.Failure) {
	s.Recorded, s.Exact = Candidate{Faults: test.Faults}, true
	s.Run = func(ctx context.Context, c Candidate, _ time.Duration) (Outcome, error) {
		order := test.Order
		// The search deletes most of its runs, so none of them may become the user's latest run.
		order.Results = filepath.Join(order.Results, replay.MinimizedName)
		order.Schedule = append([]nemesis.Planned{}, c.Faults...) // nil would let the seed choose
		done, err := order.Test.Do(ctx, order)
		if err != nil {
			return Outcome{}, err
		}
		verdict, dir, err := replay.VerdictOfTest(context.WithoutCancel(ctx), done)
		o, _ := Classify(target, verdict)
		o.Dir = dir
		return o, err
	}
}
