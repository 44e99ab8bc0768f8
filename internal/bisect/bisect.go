// Package bisect minimizes a recorded fault schedule: it finds the fewest faults that still make a run fail. Its delta
// debugging algorithm, [Reduce], is also used to minimize scenarios.
package bisect

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/checker"
	"coup/nemesis"
)

// A Search executes runs with subsets of a schedule. A subset fails if any of Tries runs fails in the same way as the
// recorded run.
type Search struct {
	Schedule []nemesis.Planned
	Target   checker.Reason // why the recorded run failed
	Beside   []string       // checkers that may report the same failure instead, by chance
	Tries    int            // runs per subset, at least 1
	// Run executes a run with a subset of the schedule. It returns the run's directory, or "" if there is none. The
	// search removes all directories except that of the latest failing run.
	Run func(part []nemesis.Planned) (report checker.Report, dir string, err error)
	// Tested is called when a subset has failed once, or passed in all its runs.
	Tested func(part []nemesis.Planned, failed bool, runs int)

	runs   int
	tried  map[string]trial // by subset
	failed string           // directory of the latest failing run
	shown  time.Duration    // when its failure occurred, on the run's clock; 0 if unknown
	broken error            // why no more runs are possible
}

// A Result is the outcome of a search.
type Result struct {
	Again    bool              // the full schedule failed again; if not, only Runs is set
	Smallest []nemesis.Planned // empty if runs fail without any fault
	Least    bool              // the search finished, as opposed to running out of time
	Failed   int               // how many runs of Smallest failed
	Of       int               // total runs of Smallest
	Dir      string            // directory of one of the failing runs
	Runs     int               // total runs of the search
}

type trial struct{ failed, runs int }

// Find removes as many faults from the schedule as it can before ctx is canceled. An error means that a run could not
// be completed.
func (s *Search) Find(ctx context.Context) (Result, error) {
	s.tried, s.runs, s.broken = map[string]trial{}, 0, nil
	more := func() bool { return ctx.Err() == nil && s.broken == nil }
	test := func(ids []string) ([]string, bool) {
		part := s.part(ids)
		tried := s.try(ctx, part, 1)
		if s.broken == nil && (tried.failed > 0 || tried.runs == s.Tries) {
			s.Tested(part, tried.failed > 0, tried.runs)
		}
		return ids, tried.failed > 0
	}
	ids := idsOf(s.Schedule)
	if _, fails := test(ids); !fails {
		return Result{Runs: s.runs}, s.broken
	}
	if before := idsOf(s.before()); len(before) < len(ids) { // faults after the failure did not cause it
		if _, fails := test(before); fails {
			ids = before
		}
	}
	ids = Reduce(ids, 1, func(string) bool { return false }, more, nil, test)
	least := more()
	smallest := s.part(ids)
	tried := s.try(ctx, smallest, s.Tries)
	return Result{Again: true, Smallest: smallest, Least: least, Failed: tried.failed, Of: tried.runs, Dir: s.failed,
		Runs: s.runs}, s.broken
}

// try runs a subset until it has had Tries runs, or enough of them have failed. It returns the totals for that subset,
// including earlier calls.
func (s *Search) try(ctx context.Context, part []nemesis.Planned, enough int) (tried trial) {
	key := strings.Join(idsOf(part), " ")
	defer func() { s.tried[key] = tried }()
	for tried = s.tried[key]; tried.runs < s.Tries && tried.failed < enough && s.broken == nil && ctx.Err() == nil; {
		report, dir, err := s.Run(part)
		if err != nil {
			s.broken = err
			return tried
		}
		why := slices.IndexFunc(report.Reasons, func(r checker.Reason) bool {
			return r.Verdict == s.Target.Verdict && (r.Checker == s.Target.Checker || slices.Contains(s.Beside, r.Checker))
		})
		failed := why >= 0
		if failed || ctx.Err() == nil { // an interrupted run that does not fail proves nothing
			tried.runs++
			s.runs++
		}
		switch {
		case report.Verdict == checker.Harness:
			s.broken = fmt.Errorf("harness error: %s", reasonOf(report, checker.Harness))
		case failed:
			tried.failed++
			dir, s.failed = s.failed, dir
			s.shown = report.Reasons[why].At
		}
		// Keep only the latest failing run, which has the smallest subset.
		if s.broken == nil && dir != "" {
			s.broken = os.RemoveAll(dir)
		}
	}
	return tried
}

// Shown returns when the latest failure occurred, on its run's clock. It is 0 if there was none yet, or the time is
// unknown.
func (s *Search) Shown() time.Duration { return s.shown }

// before returns the faults that started before the latest failure, or all of them if its time is unknown.
func (s *Search) before() []nemesis.Planned {
	return slices.DeleteFunc(slices.Clone(s.Schedule),
		func(p nemesis.Planned) bool { return s.shown > 0 && p.At > s.shown })
}

// Runs returns the number of runs so far.
func (s *Search) Runs() int { return s.runs }

func reasonOf(r checker.Report, v checker.Verdict) string {
	for _, reason := range r.Reasons {
		if reason.Verdict == v {
			return reason.Text
		}
	}
	return string(r.Verdict)
}

// idsOf returns the IDs of a schedule's entries.
func idsOf(plan []nemesis.Planned) (ids []string) {
	for _, p := range plan {
		ids = append(ids, strconv.Itoa(p.ID))
	}
	return ids
}

// part returns the schedule's entries with the given IDs.
func (s *Search) part(ids []string) []nemesis.Planned {
	part := []nemesis.Planned{}
	for _, p := range s.Schedule {
		if slices.Contains(ids, strconv.Itoa(p.ID)) {
			part = append(part, p)
		}
	}
	return part
}
