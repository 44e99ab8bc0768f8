package exactreplay

import (
	"cmp"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"coup/checker"
)

// A Sweep runs a test with consecutive seeds, each in its own process.
type Sweep struct {
	Test      Test
	Results   string // the results directory
	First     uint64
	Seeds     int           // 0 means no limit
	Budget    time.Duration // no run starts later; 0 means no limit
	Workers   int           // 0 means one for each CPU
	KeepGoing bool          // do not stop at the first failure
}

// A Total sums up the runs of a Sweep.
type Total struct {
	// Verdict is the worst failure. It is inconclusive if no run passed, or if the sweep was interrupted.
	Verdict  checker.Verdict
	Verdicts map[checker.Verdict]int
	Runs     int
	CPUTime  time.Duration
	Trace    uint64 // combines the traces of all runs, in any order
}

// Run executes the sweep. It calls each after every run, never concurrently. An error means that a run could not be
// started.
func (s Sweep) Run(ctx context.Context, each func(Outcome, Total)) (total Total, failure error) {
	begun := time.Now()
	running, stop := context.WithCancel(ctx)
	defer stop()
	if s.Budget > 0 { // let the last runs finish, unless they are very slow
		defer time.AfterFunc(s.Budget+max(s.Budget, time.Minute), stop).Stop()
	}
	total = Total{Verdict: checker.Pass, Verdicts: map[checker.Verdict]int{}}
	var mu sync.Mutex // guards total and failure
	add := func(done Outcome, err error) {
		mu.Lock()
		defer mu.Unlock()
		if running.Err() != nil { // the run was canceled
			return
		}
		if failure = err; err != nil {
			stop()
			return
		}
		total.Verdicts[done.Verdict]++
		total.Runs, total.CPUTime, total.Trace = total.Runs+1, total.CPUTime+done.Used, total.Trace^done.Trace
		if done.Failed() {
			if total.Verdict = checker.Worst(total.Verdict, done.Verdict); !s.KeepGoing {
				stop()
			}
		}
		each(done, total)
	}
	var started atomic.Int64
	var workers sync.WaitGroup
	for range cmp.Or(s.Workers, runtime.NumCPU()) {
		workers.Go(func() {
			for running.Err() == nil && (s.Budget == 0 || time.Since(begun) <= s.Budget) {
				n := started.Add(1) - 1
				if s.Seeds > 0 && n >= int64(s.Seeds) {
					return
				}
				add(s.Test.Do(running, Order{Seed: s.First + uint64(n), Results: s.Results}))
			}
		})
	}
	workers.Wait()
	if ctx.Err() != nil || total.Verdicts[checker.Pass] == 0 {
		total.Verdict = checker.Worst(total.Verdict, checker.Inconclusive)
	}
	return total, failure
}
