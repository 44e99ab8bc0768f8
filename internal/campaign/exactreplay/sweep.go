package exactreplay

import (
	"context"
	"time"

	"coup/checker/record"
	"coup/internal/campaign"
	"coup/internal/judge/outcome"
)

// A Sweep runs a test with consecutive seeds, each in its own process.
type Sweep struct {
	Test      Test
	Results   string // the results directory
	Seeds     campaign.Seeds
	KeepGoing bool // do not stop at the first failure
}

// A Total sums up the runs of a Sweep.
type Total struct {
	Verdict  record.Verdict // set once the sweep has ended
	Verdicts campaign.Tally
	Runs     int
	CPUTime  time.Duration
	Trace    uint64 // combines the traces of all runs, in any order
}

// Run executes the sweep. It calls each after every run, never concurrently. An error means that a run could not be
// started.
func (s Sweep) Run(ctx context.Context, each func(Outcome, Total)) (total Total, failure error) {
	running, stop := context.WithCancel(ctx)
	defer stop()
	if budget := s.Seeds.Budget; budget > 0 { // let the last runs finish, unless they are very slow
		defer time.AfterFunc(budget+max(budget, time.Minute), stop).Stop()
	}
	type result struct {
		Outcome
		err error
	}
	total.Verdicts = campaign.Tally{}
	var seeds outcome.Seeds
	partial := false // the test has calls of Simulate that were not swept
	campaign.Sweep(running, s.Seeds, func(seed uint64) result {
		done, err := s.Test.Do(running, Order{Seed: seed, Results: s.Results})
		return result{done, err}
	}, func(done result) bool {
		if running.Err() != nil { // the run was canceled
			return false
		}
		if failure = done.err; failure == nil {
			total.Verdicts[done.Verdict]++
			seeds.Add(done.Part())
			partial = partial || done.OtherCalls > 0
			total.Runs, total.CPUTime, total.Trace = total.Runs+1, total.CPUTime+done.Used, total.Trace^done.Trace
			each(done.Outcome, total)
		}
		if failure != nil || done.Failed() && !s.KeepGoing {
			stop()
		}
		return true
	})
	total.Verdict = seeds.Outcome(ctx.Err() == nil && !partial).Verdict
	return total, failure
}
