// Package bisect minimizes the faults of a failed run: it finds the fewest and simplest that still cause the failure.
// Its delta debugging algorithm, [Reduce], minimizes scenarios.
//
// The search replays each candidate in a cluster of its own. It tries ever larger sets around the suspects until one
// fails. It then removes faults as in delta debugging, removes crash point hits, and tries simpler faults. Finally, it
// merges what remains into one script, and removes single steps, though it takes some back if the failure has become
// rare. A lost write and a stale value count as the same failure, because one bug can cause both.
package bisect

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/judge/recurrence"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/script"
)

// A Search runs candidates, several at a time, and keeps the smallest that fails. Until one has failed it tries
// guesses around the suspects. From then on it tries reductions of the best candidate so far.
type Search struct {
	Recorded Candidate       // the recorded faults up to the failure
	Suspects []int           // their IDs, most likely first
	First    checker.Suspect // the details of the first suspect, if there is one
	Nodes    int             // the size of the cluster
	// Statements are the optional kinds of SQL statements that the recorded run used. The search reduces them too.
	Statements []string
	// Exact means that runs are deterministic. Candidates are then subsets with the recorded times, played once.
	Exact bool
	Tries int // the most runs of one candidate, at least 1
	// Quick tries each reduction only once if the best candidate is small already.
	Quick bool
	Jobs  int // concurrent runs, at least 1
	// AtEnd means that only the final reads showed the failure, so that one round may be as good as many.
	AtEnd bool
	// CanPlay reports whether the cluster supports a script. If it is nil, faults are not merged into one.
	CanPlay func(script.Script) bool

	// Run plays a candidate, and repeats it in the same cluster until it fails or the time is over. It is called from
	// several goroutines. An error ends the search.
	Run func(ctx context.Context, c Candidate, repeatFor time.Duration) (Outcome, error)
	// Tested is called after each run that has a result. best is the result of the search so far.
	Tested func(c Candidate, o Outcome, best Result)

	best     Result
	tallies  map[string]*tally
	passed   []Candidate // one for each run of a single script that did not fail
	former   []Candidate // those that were the best before
	problems int         // runs in a row without a result
}

// An Outcome is the result of one run of a candidate.
type Outcome struct {
	Failed bool          // it showed the failure
	Other  string        // the title of a different failure that it showed instead
	After  time.Duration // from its first fault to the failure
	Rounds int           // how many times it had begun the candidate's faults by then
	// Problem says why the run has no result, such as a harness error.
	Problem string
	Dir     string // the run's directory, if it has one. The search removes those that its result does not name.
}

// A Deviation is a way in which runs of the search ended that is not the failure. It may be a second bug.
type Deviation struct {
	Title string `json:"title"` // of the other failure, or the reason why there was no result
	Runs  int    `json:"runs"`
	Run   string `json:"run,omitempty"` // the directory of the first such run
}

// A Result is the outcome of a search.
type Result struct {
	Reproduced bool // some candidate failed; if not, only Runs and Deviations are set
	Smallest   Candidate
	Exact      bool   // as in Search
	Finished   bool   // the search was not cut short
	Failed     int    // how many runs of Smallest failed
	Tries      int    // all runs of Smallest
	Rounds     int    // the fewest rounds in which it failed
	Dir        string // the directory of that run
	Runs       int    // all runs of the search
	// Slowest is the longest that Smallest has taken to fail.
	Slowest    time.Duration
	Deviations []Deviation
	// Statements are those of Search.Statements that Smallest uses. It is nil if there were none to reduce.
	Statements []string
}

// A tally counts the runs of one candidate.
type tally struct {
	running, finished int
	problems          int // finished runs without a result
}

const (
	// MaxJobs bounds Search.Jobs.
	MaxJobs = 64
	// smallEnough is the size of a result that a person can follow. Beyond it, more runs are better spent on reducing
	// the result than on finishing early.
	smallEnough = 3
	// shortScript replaces it for a script, which has several steps for each fault.
	shortScript = 8
	// firstRepeat is how long a guess is repeated in its first run: a few rounds of a typical episode. Each further run
	// doubles it, for failures that are rare.
	firstRepeat = 12 * time.Second
	// minRepeat is the least time for which a reduction is repeated. It gets patienceFactor times as many rounds as the
	// best candidate needed, so that one that fails as often as the best is missed in about one of ten runs.
	minRepeat      = 7 * time.Second
	patienceFactor = 2.5
	// simplifyFactor replaces it for a simpler fault. Most of those pass, and little is lost if one is missed.
	simplifyFactor = 1.25
	// maxProblems is how many runs in a row may end without a result. One may just be unlucky, or have faults that the
	// cluster does not support.
	maxProblems = 4
	// maxDeviations bounds the run directories that are kept for other failures.
	maxDeviations = 5
)

// A trial is one run in progress.
type trial struct {
	Candidate
	cancel   context.CancelFunc
	canceled bool
	outcome  Outcome
	err      error
}

// Find searches until no candidate is left or ctx is done. Even with an error, the result is the best so far.
func (s *Search) Find(ctx context.Context) (Result, error) {
	s.best, s.tallies, s.passed, s.problems = Result{}, map[string]*tally{}, nil, 0
	s.former = nil
	var running []*trial
	var failure error
	ended := make(chan *trial)
	for {
		for failure == nil && ctx.Err() == nil && len(running) < s.jobs() {
			c, ok := s.next()
			if !ok {
				break
			}
			running = append(running, s.start(ctx, c, ended))
		}
		if len(running) == 0 {
			s.best.Finished = failure == nil && ctx.Err() == nil
			if s.best.Finished && !s.Exact && s.best.Smallest.isScript() {
				s.preferReliable(ctx)
			}
			return s.best, failure
		}
		t := <-ended
		t.cancel()
		running = slices.DeleteFunc(running, func(other *trial) bool { return other == t })
		if err := s.count(t, t.canceled || ctx.Err() != nil); failure == nil {
			failure = err
		}
		for _, other := range running {
			if failure != nil || !s.useful(other.Candidate) {
				other.canceled = true
				other.cancel()
			}
		}
	}
}

// jobs returns how many runs may be in progress. The first guesses are by far the likeliest, so they get more CPU.
func (s *Search) jobs() int {
	if s.best.Runs == 0 && !s.Exact {
		return max(1, s.Jobs-1)
	}
	return s.Jobs
}

func (s *Search) tally(c Candidate) *tally {
	key := c.key()
	if s.tallies[key] == nil {
		s.tallies[key] = new(tally)
	}
	return s.tallies[key]
}

// runs returns how often a candidate has been started. Fewer faults that did not fail even with power losses need no
// further run with plain kills.
func (s *Search) runs(c Candidate) int {
	t := s.tally(c)
	if c.PowerLoss || !s.Recorded.PowerLoss || c.Size() >= s.best.Smallest.Size() {
		return t.running + t.finished
	}
	c.PowerLoss = true
	return t.running + t.finished + s.runs(c)
}

// next returns the candidate to run: the first of those with the fewest runs. If none is left, it measures the best.
func (s *Search) next() (next Candidate, ok bool) {
	candidates, limit := s.guesses(), s.Tries
	if s.best.Reproduced {
		candidates = append(s.reductions(s.best.Smallest), s.formerMerges()...)
	} else if t := s.tally(candidates[0]); s.Jobs > 1 && t.running == 0 && t.finished < limit {
		return candidates[0], true // a rare failure is more likely than a wrong suspect, so one job stays with it
	}
	for _, c := range candidates {
		if runs := s.runs(c) + s.passesOfLonger(c); runs < min(limit, s.triesOf(c)) {
			next, ok, limit = c, true, runs
		}
	}
	if !ok && s.best.Reproduced {
		return s.best.Smallest, s.runs(s.best.Smallest) < s.Tries
	}
	return next, ok
}

// triesOf returns the most runs of a candidate other than the best.
func (s *Search) triesOf(c Candidate) int {
	best := s.best.Smallest
	small := best.Size() <= smallEnough || best.isScript() && best.Size() <= shortScript
	if s.Quick && s.best.Reproduced && small && (best.isScript() || !c.isScript()) { // a merge is worth all tries
		return 1
	}
	return s.Tries
}

// useful reports whether a run of c can still change the result.
func (s *Search) useful(c Candidate) bool {
	return !s.best.Reproduced || s.better(c, s.best.Smallest) || c.key() == s.best.Smallest.key()
}

func (s *Search) start(ctx context.Context, c Candidate, ended chan<- *trial) *trial {
	ctx, cancel := context.WithCancel(ctx)
	t, counts := &trial{Candidate: c, cancel: cancel}, s.tally(c)
	repeatFor := s.repeatTime(c, counts.running+counts.finished)
	counts.running++
	go func() {
		t.outcome, t.err = s.Run(ctx, c, repeatFor)
		ended <- t
	}()
	return t
}

// repeatTime returns how long to repeat a candidate that has had the given number of runs.
func (s *Search) repeatTime(c Candidate, runs int) time.Duration {
	// The best script, and a merge that has passed once, get as much time as their file would.
	best := s.best.Smallest
	if s.best.Reproduced && c.isScript() && (c.key() == best.key() || !best.isScript() && runs > 0) {
		return testDuration(s.best.Slowest) - runner.Defaults().WarmUp
	}
	if s.AtEnd && (s.best.Rounds == 1 || !s.best.Reproduced && runs == 0) {
		return 0
	}
	if !s.best.Reproduced {
		base := firstRepeat
		if len(replay.Episodes(c.Faults)) == 1 { // a slow episode needs a second round, too
			base = max(base, 2*replay.Span(c.Faults))
		}
		return base << min(runs, 3)
	}
	// A candidate with fewer faults goes through its rounds sooner.
	factor := patienceFactor * float64(c.Size()) / float64(max(s.best.Smallest.Size(), 1))
	switch {
	case c.key() == s.best.Smallest.key(), c.isScript() && !s.best.Smallest.isScript():
		factor = patienceFactor
	case c.Size() == 0: // its pass confirms that a fault is the cause
		return max(minRepeat, recurrence.WithMargin(s.best.Slowest))
	case c.Size() == s.best.Smallest.Size():
		factor = simplifyFactor
	}
	return max(minRepeat, time.Duration(factor*float64(s.best.Slowest)))
}

// count adds a finished run to the result. A run that was cut short counts only if it failed.
func (s *Search) count(t *trial, cutShort bool) error {
	o, counts := t.outcome, s.tally(t.Candidate)
	counts.running--
	discard := o.Dir
	defer func() { _ = os.RemoveAll(discard) }() // a leftover directory does no harm
	if !cutShort && t.err == nil && s.best.addDeviation(o) {
		discard = ""
	}
	switch {
	case cutShort && !o.Failed:
		return nil
	case t.err != nil:
		return t.err
	case o.Problem != "" && !o.Failed:
		if t.Size() > 0 { // no cause is confirmed until a run without faults has a result
			counts.finished++
			counts.problems++
		}
		if s.problems++; s.problems >= maxProblems || s.Exact {
			return fmt.Errorf("harness error: %s", o.Problem)
		}
		s.Tested(t.Candidate, o, s.best)
		return nil
	}
	counts.finished++
	s.problems = 0
	s.best.Runs++
	if !o.Failed && t.isScript() {
		s.passed = append(s.passed, t.Candidate)
	}
	switch best := &s.best; {
	case o.Failed && (!best.Reproduced || s.better(t.Candidate, best.Smallest)):
		discard = best.Dir
		if best.Reproduced {
			s.former = append(s.former, best.Smallest)
		}
		*best = Result{Reproduced: true, Smallest: t.Candidate, Failed: 1, Tries: counts.finished - counts.problems,
			Exact: s.Exact, Rounds: o.Rounds, Slowest: o.After, Dir: o.Dir, Runs: best.Runs, Deviations: best.Deviations}
		best.Statements = s.statementsOf(t.Candidate)
	case best.Reproduced && t.key() == best.Smallest.key():
		if best.Tries++; o.Failed {
			best.Failed++
			best.Slowest = max(best.Slowest, o.After)
		}
		if o.Failed && o.Rounds < best.Rounds {
			discard, best.Dir, best.Rounds = best.Dir, o.Dir, o.Rounds
		}
	}
	s.Tested(t.Candidate, o, s.best)
	return nil
}

// statementsOf returns [Result.Statements] for a candidate.
func (s *Search) statementsOf(c Candidate) []string {
	if len(s.Statements) == 0 {
		return nil
	}
	return append([]string{}, nemesis.Without(s.Statements, c.Omit...)...)
}

// addDeviation counts a run that ended neither in the failure nor in a pass. It reports whether the result now names
// the run's directory.
func (r *Result) addDeviation(o Outcome) (kept bool) {
	title := cmp.Or(o.Other, o.Problem)
	if o.Failed || title == "" {
		return false
	}
	if i := slices.IndexFunc(r.Deviations, func(d Deviation) bool { return d.Title == title }); i >= 0 {
		r.Deviations[i].Runs++
		return false
	}
	d := Deviation{Title: title, Runs: 1}
	if kept = len(r.Deviations) < maxDeviations; kept {
		d.Run = o.Dir
	}
	r.Deviations = append(r.Deviations, d)
	return kept
}

// only returns the recorded faults that are among the given ones, in the recorded order and without idle time.
func (s *Search) only(faults ...[]nemesis.Planned) Candidate {
	all := slices.Concat(faults...)
	c := s.Recorded.filter(func(_ int, p nemesis.Planned) bool {
		return slices.ContainsFunc(all, func(q nemesis.Planned) bool { return q.ID == p.ID })
	})
	c.Faults = replay.WithoutIdleTime(c.Faults)
	return c
}
