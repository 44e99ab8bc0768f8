package soak

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/growth"
	"coup/checker/record"
	"coup/checker/stats"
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
	impacts []stats.Impact
	windows int
	checked map[string]int // by checker, the number of windows in which it had something to check
	// worst has the result of each checker in the first window with its worst verdict, unless it has always passed.
	worst  map[string]checker.Result
	proofs [][]string // for each failure, the texts of its reasons in the soak
}

// add merges the report of window n. since is the soak time at which the window's clock was zero. Each latency
// percentile is taken from the worst window.
func (t *total) add(n int, r checker.Report, since time.Duration) {
	t.windows++
	t.common.Add(r)
	s := &t.report.Stats
	s.Resent, s.Repeated = s.Resent+r.Stats.Resent, s.Repeated+r.Stats.Repeated
	if r.Stats.Gap.Length() > s.Gap.Length() {
		s.Gap = record.Span{From: since + r.Stats.Gap.From, To: since + r.Stats.Gap.To}
	}
	for _, op := range r.Stats.Ops {
		sum := entry(&s.Ops, stats.OpStats{F: op.F}, func(o stats.OpStats) bool { return o.F == op.F })
		sum.Invoked, sum.OK, sum.Fail, sum.Info = sum.Invoked+op.Invoked, sum.OK+op.OK, sum.Fail+op.Fail, sum.Info+op.Info
		sum.P50, sum.P99, sum.Max = max(sum.P50, op.P50), max(sum.P99, op.P99), max(sum.Max, op.Max)
	}
	for _, f := range r.Stats.Failures {
		sum := entry(&s.Failures, stats.Failures{Error: f.Error, During: map[string]int{}},
			func(o stats.Failures) bool { return o.Error == f.Error })
		sum.Count, sum.Calm = sum.Count+f.Count, sum.Calm+f.Calm
		for fault, n := range f.During {
			sum.During[fault] += n
		}
	}
	slices.SortStableFunc(s.Failures, func(a, b stats.Failures) int { return cmp.Compare(b.Count, a.Count) })
	for _, i := range r.Impact {
		t.impacts = append(t.impacts, stats.Impact{Fault: i.Fault, Recovery: i.Recovery, Healed: i.Healed, P99: i.P99})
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
		if t.checked == nil {
			t.checked, t.worst = map[string]int{}, map[string]checker.Result{}
		}
		entry(&t.report.Checkers, checker.Result{Name: c.Name}, func(o checker.Result) bool { return o.Name == c.Name })
		if !c.Skipped {
			t.checked[c.Name]++
		}
		if before := cmp.Or(t.worst[c.Name].Verdict, record.Pass); record.Worst(before, c.Verdict) != before {
			c.Summary = inWindow(n, c.Summary)
			t.worst[c.Name] = c
		}
	}
}

// inWindow returns a text of window n as the soak reports it. 0 stands for what happened outside the windows.
func inWindow(n int, text string) string {
	if n == 0 {
		return text
	}
	return fmt.Sprintf("Window %d: %s", n, text)
}

// addFailures adds the failures of window n, which is in the directory in. Their suspects keep its clock and IDs.
func (t *total) addFailures(n int, r checker.Report, since time.Duration, in string) {
	for _, f := range r.DistinctFailures {
		var proofs []string
		for _, i := range f.Reasons {
			if i >= 0 && i < len(r.Reasons) {
				proofs = append(proofs, inWindow(n, r.Reasons[i].Text))
			}
		}
		t.proofs = append(t.proofs, proofs)
		if f.Reasons, f.In = nil, in; f.At > 0 {
			f.At += since
		}
		t.report.DistinctFailures = append(t.report.DistinctFailures, f)
	}
}

// failures returns the failures with the indexes of their reasons, so that no format repeats those.
func (t *total) failures(reasons []record.Reason) []checker.Failure {
	all := slices.Clone(t.report.DistinctFailures)
	for i := range all {
		for _, text := range t.proofs[i] {
			if at := slices.IndexFunc(reasons, func(r record.Reason) bool { return r.Text == text }); at >= 0 {
				all[i].Reasons = append(all[i].Reasons, at)
			}
		}
	}
	return all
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
	r.DistinctFailures = t.failures(s.Reasons)
	r.Recovery = stats.Recoveries(t.impacts)
	if seconds := s.Took.Seconds(); seconds > 0 {
		r.Stats.Throughput = float64(r.Stats.OK) / seconds
	}
	r.Checkers = slices.Clone(r.Checkers)
	for i := range r.Checkers {
		c := &r.Checkers[i]
		ofOthers := func(reason record.Reason) bool { return reason.Checker != c.Name }
		own := slices.DeleteFunc(slices.Clone(s.Reasons), ofOthers)
		c.Verdict = outcome.OfReasons(c.Name, own).Verdict
		if c.Verdict != record.Pass {
			c.Summary = t.summary(*c, own)
			continue
		}
		c.Summary = "found nothing wrong in " + format.Of(t.checked[c.Name], "window")
		c.Skipped = r.Scope != nil && slices.Contains(r.Scope.SkippedChecks, c.Name)
		if c.Skipped {
			c.Summary = "nothing to compare in any window"
		}
		switch c.Name {
		case checker.NameCoverage:
			c.Summary = "successful operations under each fault were summed over " + format.Of(t.windows, "window")
		case checker.NameDurability:
			c.Summary = format.Of(s.Again, "key") + " from earlier windows still had the acknowledged writes in later ones"
			if r.Scope != nil && slices.Contains(r.Scope.Operations, history.Generate) {
				c.Summary = "IDs were compared with those of earlier windows"
			}
		}
	}
	return r
}

// summary returns the summary of a checker that has not passed. reasons are its own.
func (t *total) summary(c checker.Result, reasons []record.Reason) string {
	if worst := t.worst[c.Name]; worst.Verdict == c.Verdict && c.Name != checker.NameCoverage {
		return worst.Summary
	}
	return reasons[slices.IndexFunc(reasons, func(r record.Reason) bool { return r.Verdict == c.Verdict })].Text
}

// table returns a header row followed by one row per window.
func (s Report) table() [][]string {
	rows := [][]string{{"window", "verdict", "took", "ok", "old keys checked", "leader exits",
		"coup memory", "node memory", "kept in"}}
	for _, w := range s.Windows {
		verdict := string(w.Verdict)
		if w.Cut && w.Verdict == record.Inconclusive {
			verdict = "interrupted"
		} else if w.Stalled {
			verdict = "stalled, repeated"
		}
		rows = append(rows, []string{
			fmt.Sprint(w.Number), verdict, format.Seconds(w.Took), format.Count(w.OK), format.Count(w.Again),
			fmt.Sprint(w.SelfExits),
			Size(w.Memory.Suite), Size(w.Memory.Node), report.Within(s.Dir, w.Dir),
		})
	}
	return rows
}

// Size formats a field of Memory.
func Size(bytes int64) string {
	if bytes == 0 {
		return "-"
	}
	return growth.Memory.Format(float64(bytes))
}
