package commands

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/results/answers"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/raftlab/sweep"
)

// SweepStatus formats the status line of a sweep.
func SweepStatus(r sweep.Result) string {
	perMinute := float64(r.Runs) / max(r.Took.Minutes(), 1e-9)
	return fmt.Sprintf("%s  %s/min  %s operations  %s simulated  %s failed",
		format.Of(r.Runs, "run"), format.Count(int(perMinute)), format.Count(r.Ops), r.Simulated.Round(time.Second),
		format.Count(r.Failed))
}

// sweepVerdict returns the verdict of a whole sweep, and the reasons if it is not a pass.
func sweepVerdict(r sweep.Result, everything, interrupted bool) (record.Verdict, []string) {
	seeds := []outcome.Outcome{outcome.Of("other seeds", record.Pass)}
	reasons := []string{}
	complete := true
	for _, f := range r.Failures {
		seeds = append(seeds, outcome.Of(fmt.Sprint("seed ", f.Seed), f.Verdict))
		reasons = append(reasons, fmt.Sprintf("seed %d, %s: %s", f.Seed, f.Check, f.Text))
	}
	inconclusive := func(format string, args ...any) {
		complete = false
		reasons = append(reasons, fmt.Sprintf(format, args...))
	}
	if interrupted {
		inconclusive("The sweep was interrupted after %s.", format.Of(r.Runs, "run"))
	}
	if r.Runs == 0 {
		inconclusive("No run finished.")
	}
	if r.Unknown > 0 {
		inconclusive("The linearizability search ran out of budget in %s, so the result is unknown.", format.Of(r.Unknown, "run"))
	}
	// Coverage is not required of a sweep that a failure stopped.
	if missing := r.Missing(everything); len(missing) > 0 && r.Failed == 0 {
		inconclusive("%s runs never reached: %s.", format.Count(r.Runs), strings.Join(missing, ", "))
	}
	return outcome.Combine(complete, seeds...).Verdict, reasons
}

// printSweep prints the result of a sweep. again and shrink return the commands that reproduce and minimize a seed.
func printSweep(t *terminal.Terminal, r sweep.Result, verdict record.Verdict, reasons []string,
	again, shrink func(uint64) string) {
	t.Printf("  %s\n\n", SweepStatus(r))
	t.Printf("  %s, %s and %s; --json has all counts\n", format.Of(r.Reached.Elections, "election"),
		format.Of(r.Reached.Restarts, "restart"), format.Of(r.Reached.Changed, "membership change"))
	t.Printf("  %s proven active; %s abstract node states; trace of all runs: %s\n\n",
		format.Of(r.Faults, "fault"), format.Count(r.States), r.Hash)
	if len(r.Checks) > 1 {
		t.Printf("%s\n", t.Table(checksOf(r)))
	}
	if verdict == record.Pass {
		t.Printf("%s", t.Headline(verdict, fmt.Sprintf("no violation was found in %s", format.Of(r.Runs, "run"))))
		return
	}
	t.Answers("", opening(r, verdict))
	for _, reason := range reasons {
		t.Printf("  - %s\n", t.Hanging(reason, 4))
	}
	if len(r.Failures) > 0 {
		first := r.Failures[0]
		t.Printf("\n  repeat       %s\n  with report  %s\n", t.Program.Command(again(first.Seed)), t.Program.Command(first.Run))
		if onlyClientsSaw(first) {
			t.Printf("\nThe failure of seed %d shows only in the client history. Run it with a report, then minimize its faults:\n  %s bisect\n",
				first.Seed, t.Program)
			return
		}
		t.Printf("\nTo minimize seed %d to a short scenario:\n  %s\n", first.Seed,
			t.Program.Command(shrink(first.Seed)))
	}
}

// opening returns the headline of a sweep, which names the first failure with its verdict.
func opening(r sweep.Result, verdict record.Verdict) answers.Answers {
	a := answers.Answers{Verdict: verdict, Headline: verdict.Meaning()}
	i := slices.IndexFunc(r.Failures, func(f sweep.Failure) bool { return f.Verdict == verdict })
	if i < 0 {
		return a
	}
	f := r.Failures[i]
	title := failure.RuleHeadline(f.Check, f.Text)
	if f.Check == checker.NameLinearizability && verdict == record.Violation {
		title = "A history is not linearizable"
	}
	if title != "" {
		a.Headline = title
		a.Failure = &answers.Failure{Title: title, Verdict: verdict}
	}
	return a
}

// reached returns the table of event counts.
func reached(r sweep.Result) [][]string {
	rows := [][]string{{"reached", "times", "per run"}}
	for _, c := range sweep.Counters(r.Reached) {
		rows = append(rows,
			[]string{c.Name, format.Count(c.Count), fmt.Sprintf("%.1f", float64(c.Count)/float64(max(r.Runs, 1)))})
	}
	return rows
}

// onlyClientsSaw reports whether a failure is visible only in the client history, so that no scenario can reproduce it.
func onlyClientsSaw(f sweep.Failure) bool {
	return f.Check == checker.NameLinearizability || f.Check == checker.NameObjects
}

// checksOf returns the table of failed runs per check, most frequent first.
func checksOf(r sweep.Result) [][]string {
	rows := [][]string{{"failed", "runs"}}
	for _, name := range slices.SortedFunc(maps.Keys(r.Checks), func(a, b string) int {
		return cmp.Or(cmp.Compare(r.Checks[b], r.Checks[a]), cmp.Compare(a, b))
	}) {
		rows = append(rows, []string{name, format.Count(r.Checks[name])})
	}
	return rows
}

// sweepPage returns the report of a sweep in the simulator.
func sweepPage(r sweep.Result, verdict record.Verdict, reasons []string, about rundir.Info,
	again, shrink func(uint64) string) report.Series {
	page := report.Series{
		Info: about, Verdict: verdict, Ops: r.Ops, OK: r.OK, Notes: reasons[len(r.Failures):], Repeat: about.Repeat(),
		Answers: opening(r, verdict),
		Line: fmt.Sprintf(
			"%s in the simulator from seed %d; %s failed. %s operations in %s of simulated time, with %s proven active.",
			format.Of(r.Runs, "run"), r.First, format.Count(r.Failed), format.Count(r.Ops), format.Time(r.Simulated),
			format.Of(r.Faults, "fault")),
	}
	for _, f := range r.Failures {
		found := report.Finding{
			Name: fmt.Sprintf("seed %d, %s", f.Seed, f.Check), Verdict: f.Verdict,
			Reasons: []string{f.Text},
			Ways: []report.Way{{To: "To reproduce", Command: again(f.Seed)},
				{To: "To reproduce with a full report", Command: f.Run}},
		}
		if !onlyClientsSaw(f) {
			found.Ways = append(found.Ways, report.Way{To: "To minimize",
				Command: shrink(f.Seed)})
		}
		page.Findings = append(page.Findings, found)
	}
	if len(r.Checks) > 0 {
		page.Tables = append(page.Tables, report.Table{Name: "Failed checks", Rows: checksOf(r)})
	}
	page.Tables = append(page.Tables, report.Table{Name: "Events reached", Rows: reached(r), Folded: true})
	return page
}
