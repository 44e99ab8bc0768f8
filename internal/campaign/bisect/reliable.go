package bisect

import (
	"context"
	"os"
	"slices"
)

// isFlaky reports whether a result has passed more often than it has failed.
func (r Result) isFlaky() bool { return 2*r.Failed < r.Tries }

// preferReliable replaces a flaky script with a longer one that fails more often. One lucky run is enough to remove a
// step, but a regression test must keep the steps that make its failure likely.
func (s *Search) preferReliable(ctx context.Context) {
	longer := slices.DeleteFunc(slices.Clone(s.former), func(c Candidate) bool {
		return !c.isScript() || c.Size() > shortScript
	})
	if len(longer) > 2 {
		longer = []Candidate{longer[0], longer[len(longer)-1]}
	}
	for _, c := range slices.Backward(longer) {
		if !s.best.isFlaky() || ctx.Err() != nil {
			return
		}
		other := s.measure(ctx, c)
		discard := other.Dir
		if other.Tries >= s.Tries && other.Failed*s.best.Tries > s.best.Failed*other.Tries {
			discard = s.best.Dir
			s.best = other
		}
		_ = os.RemoveAll(discard) // a leftover directory does no harm
	}
}

// measure plays a script as often and as long as the best one, and returns the result that it would be.
func (s *Search) measure(ctx context.Context, c Candidate) Result {
	r := Result{Reproduced: true, Finished: true, Smallest: c, Statements: s.statementsOf(c)}
	repeatFor := s.repeatTime(s.best.Smallest, 0)
	ended := make(chan Outcome)
	for left := s.Tries; left > 0 && ctx.Err() == nil; left -= s.Jobs {
		jobs := min(left, s.Jobs)
		for range jobs {
			go func() {
				o, err := s.Run(ctx, c, repeatFor)
				if err != nil {
					o.Problem = err.Error()
				}
				ended <- o
			}()
		}
		for range jobs {
			s.addRun(&r, <-ended, ctx.Err() != nil)
		}
	}
	r.Runs = s.best.Runs
	r.Deviations = s.best.Deviations
	return r
}

// addRun adds a run to the result of measure. One that was cut short counts only if it failed.
func (s *Search) addRun(r *Result, o Outcome, cutShort bool) {
	discard := o.Dir
	defer func() { _ = os.RemoveAll(discard) }()
	if cutShort && !o.Failed {
		return
	}
	if s.best.addDeviation(o) {
		discard = ""
	}
	if o.Failed || o.Problem == "" {
		r.Tries++
		s.best.Runs++
	}
	if o.Failed {
		r.Failed++
		r.Slowest = max(r.Slowest, o.After)
	}
	if o.Failed && (r.Failed == 1 || o.Rounds < r.Rounds) {
		discard, r.Dir, r.Rounds = r.Dir, o.Dir, o.Rounds
	}
	s.Tested(r.Smallest, o, s.best)
}
