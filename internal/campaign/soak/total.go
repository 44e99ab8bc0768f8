package soak

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/campaign"
	"coup/internal/format"
	"coup/internal/judge/outcome"
	"coup/internal/results/report"
)

// total merges the reports of a soak's windows into one. Its size grows only with the number of faults, by about 70
// bytes each.
type total struct {
	common  campaign.Total
	report  checker.Report // what only a soak merges
	impacts []checker.Impact
	windows int
	passed  map[string]int // number of passed windows, by checker
}

// add merges a window's report. since is the soak time at which the window's clock was zero. Each latency percentile is
// taken from the worst window.
func (t *total) add(r checker.Report, since time.Duration) {
	t.windows++
	t.common.Add(r)
	s := &t.report.Stats
	s.Resent, s.Repeated = s.Resent+r.Stats.Resent, s.Repeated+r.Stats.Repeated
	if r.Stats.Gap.Length() > s.Gap.Length() {
		s.Gap = checker.Span{From: since + r.Stats.Gap.From, To: since + r.Stats.Gap.To}
	}
	for _, op := range r.Stats.Ops {
		sum := entry(&s.Ops, checker.OpStats{F: op.F}, func(o checker.OpStats) bool { return o.F == op.F })
		sum.Invoked, sum.OK, sum.Fail, sum.Info = sum.Invoked+op.Invoked, sum.OK+op.OK, sum.Fail+op.Fail, sum.Info+op.Info
		sum.P50, sum.P99, sum.Max = max(sum.P50, op.P50), max(sum.P99, op.P99), max(sum.Max, op.Max)
	}
	for _, f := range r.Stats.Failures {
		sum := entry(&s.Failures, checker.Failures{Error: f.Error, During: map[string]int{}},
			func(o checker.Failures) bool { return o.Error == f.Error })
		sum.Count, sum.Calm = sum.Count+f.Count, sum.Calm+f.Calm
		for fault, n := range f.During {
			sum.During[fault] += n
		}
	}
	slices.SortStableFunc(s.Failures, func(a, b checker.Failures) int { return cmp.Compare(b.Count, a.Count) })
	for _, i := range r.Impact {
		t.impacts = append(t.impacts, checker.Impact{Fault: i.Fault, Recovery: i.Recovery, Healed: i.Healed, P99: i.P99})
	}
	for _, f := range r.Failovers {
		f.At += since
		t.report.Failovers = append(t.report.Failovers, f)
	}
	for _, f := range r.Faults {
		f.Reasons = nil // they would grow without bound
		t.common.AddFault(f)
	}
	for _, c := range r.Checkers {
		if t.passed == nil {
			t.passed = map[string]int{}
		}
		entry(&t.report.Checkers, checker.Result{Name: c.Name}, func(o checker.Result) bool { return o.Name == c.Name })
		if c.Verdict == checker.Pass {
			t.passed[c.Name]++
		}
	}
}

// addFailures adds the failures of the window in the directory in. Their suspects keep the window's clock and IDs.
func (t *total) addFailures(failures []checker.Failure, since time.Duration, in string) {
	for _, f := range failures {
		if f.Reasons, f.In = nil, in; f.At > 0 {
			f.At += since
		}
		t.report.DistinctFailures = append(t.report.DistinctFailures, f)
	}
}

// entry returns a pointer to the first element for which meant is true. If there is none, it appends fresh.
func entry[T any](all *[]T, fresh T, meant func(T) bool) *T {
	i := slices.IndexFunc(*all, meant)
	if i < 0 {
		i = len(*all)
		*all = append(*all, fresh)
	}
	return &(*all)[i]
}

// whole returns the merged report of all windows, with the soak's verdict.
func (t *total) whole(s Report) checker.Report {
	r, common := t.report, t.common.Report()
	r.Scope, r.Faults, r.Stats.Invoked, r.Stats.OK = common.Scope, common.Faults, common.Stats.Invoked, common.Stats.OK
	r.Verdict, r.Reasons, r.Coverage.Rows = s.Verdict, s.Reasons, s.Coverage
	r.Recovery = checker.Recoveries(t.impacts)
	if seconds := s.Took.Seconds(); seconds > 0 {
		r.Stats.Throughput = float64(r.Stats.OK) / seconds
	}
	r.Checkers = slices.Clone(r.Checkers)
	for i := range r.Checkers {
		c := &r.Checkers[i]
		ofOthers := func(reason checker.Reason) bool { return reason.Checker != c.Name }
		c.Verdict = outcome.OfReasons(c.Name, slices.DeleteFunc(slices.Clone(s.Reasons), ofOthers)).Verdict
		c.Summary = fmt.Sprintf("passed in %d of %s", t.passed[c.Name], format.Of(t.windows, "window"))
		c.Skipped = c.Verdict == checker.Pass && r.Scope != nil && slices.Contains(r.Scope.SkippedChecks, c.Name)
		if c.Skipped {
			c.Summary = "nothing to compare in any window"
		}
		switch c.Name {
		case checker.NameCoverage:
			c.Summary = "successful operations under each fault were summed over " + format.Of(t.windows, "window")
		case checker.NameDurability:
			c.Summary = fmt.Sprintf("writes of earlier windows were read again in later ones, for %s", format.Of(s.Again, "key"))
			if r.Scope != nil && slices.Contains(r.Scope.Operations, history.Generate) {
				c.Summary = "IDs were compared with those of earlier windows"
			}
		}
	}
	return r
}

// table returns a header row followed by one row per window.
func (s Report) table() [][]string {
	rows := [][]string{{"window", "verdict", "took", "ok", "read again", "leader exits",
		"coup memory", "node memory", "kept in"}}
	for _, w := range s.Windows {
		verdict := string(w.Verdict)
		if w.Cut && w.Verdict == checker.Inconclusive {
			verdict = "interrupted"
		}
		rows = append(rows, []string{
			fmt.Sprint(w.Number), verdict, format.Seconds(w.Took), format.Count(w.OK), format.Count(w.Again),
			fmt.Sprint(w.SelfExits),
			megabytes(w.Memory.Suite), megabytes(w.Memory.Node), report.Within(s.Dir, w.Dir),
		})
	}
	return rows
}

func megabytes(n int64) string { return fmt.Sprintf("%d MB", n>>20) }
