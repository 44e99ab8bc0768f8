package terminal

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/results/answers"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// Proven prints the verdict of a run whose cluster has yet to be removed.
func (t *Terminal) Proven(c runner.Conclusion, o runner.Options, interrupted bool) {
	t.Conclusion(c, o, interrupted)
	t.proven = &c.Report
}

// sameFailures reports whether two reports have the same verdict, failures and reasons.
func sameFailures(a, b checker.Report) bool {
	summary := func(r checker.Report) (all []string) {
		for _, f := range r.DistinctFailures {
			all = append(all, f.Signature)
		}
		for _, reason := range r.Reasons {
			all = append(all, reason.Text)
			all = append(all, reason.Details...)
		}
		return all
	}
	return a.Verdict == b.Verdict && slices.Equal(summary(a), summary(b))
}

// Conclusion prints the verdict of a run, the paths of its files and the command that reproduces it. If the run was
// interrupted or never started, it omits the statistics. After Proven, it prints only a verdict that has changed.
func (t *Terminal) Conclusion(c runner.Conclusion, o runner.Options, interrupted bool) {
	if earlier := t.proven; earlier != nil {
		t.proven = nil
		if sameFailures(*earlier, c.Report) {
			t.Printf("") // erases the status line
			return
		}
		t.Printf("\nMore was found while the cluster was being removed. This is the complete verdict:\n")
	}
	unfinished := interrupted || c.Report.Stats.Invoked == 0
	if unfinished {
		c.Report = withoutGaps(c.Report)
	}
	if t.Brief {
		t.Printf("\n")
		t.briefReport(c.Dir, c.Report)
		t.entryHint(c.Dir, c.Report.DistinctFailures)
		t.closing(c.Dir, o.Repeat)
		return
	}
	if unfinished {
		t.unfinished(c.Dir, c.Report)
	} else {
		t.Report(c.Dir, c.Report)
	}
	t.Locations(c.Dir, c.Report)
	t.Printf("  %-7s %s\n", "repeat", o.Repeat)
}

// Locations prints the next steps, and the paths of a run and its report.
func (t *Terminal) Locations(dir string, r checker.Report) {
	t.Entries(r.DistinctFailures, rundir.KnownFailures(dir), !rundir.OneSetOfNodes(dir))
	t.NextSteps(dir, r)
	t.Printf("  %-7s %s\n", "run", RelativePath(dir))
	if _, err := os.Stat(report.Page(dir)); err == nil {
		t.Printf("  %-7s %s\n", "report", RelativePath(report.Page(dir)))
	}
}

// NextSteps prints the commands that explain the first violation of the run in dir and, for raftnode, draw it.
func (t *Terminal) NextSteps(dir string, r checker.Report) {
	for _, reason := range foremost(r.Reasons) {
		if reason.At <= 0 || reason.Verdict == record.Unavailable {
			continue
		}
		if command := report.Moment(RelativePath(dir), reason.At); command != "" {
			t.Printf("  %-7s %s\n", "moment", t.Program.Command(command))
		}
		t.Printf("  %-7s %s explain %s\n", "rule", t.Program, format.Quote(report.Explained(reason)))
		return
	}
}

// withoutGaps returns a report without its coverage gaps, unless it has no other reasons.
func withoutGaps(r checker.Report) checker.Report {
	others := slices.DeleteFunc(slices.Clone(r.Reasons),
		func(r record.Reason) bool { return r.Checker == checker.NameCoverage })
	if len(others) > 0 {
		r.Reasons = others
	}
	return r
}

// unfinished prints the verdict and a one-line summary, for a run that was interrupted or never started.
func (t *Terminal) unfinished(dir string, r checker.Report) {
	a := report.Answers(dir, r)
	r = format.Texts(r, format.Readable)
	t.Printf("\n%s", t.verdict(dir, r, a))
	if r.Stats.Invoked > 0 {
		t.inventory(a, r.Scope)
		t.Wrapf("%s, %s ok.", format.Of(r.Stats.Invoked, "operation"), format.Count(r.Stats.OK))
	}
	t.Printf("\n")
}

// missed returns the faults that were planned but never installed.
func missed(faults []checker.FaultCount) (names []string) {
	for _, f := range faults {
		if f.Planned > 0 && f.Installed == 0 {
			names = append(names, f.Fault)
		}
	}
	return names
}

// Report prints the verdict of the run in dir with its checks and scope. A violation comes first, and leaves the
// statistics to the HTML report. Any other verdict follows the statistics.
func (t *Terminal) Report(dir string, r checker.Report) {
	if t.Brief {
		t.Printf("\n")
		t.briefReport(dir, r)
		return
	}
	a := report.Answers(dir, r)
	r = format.Texts(r, format.Readable)
	t.Printf("\n")
	t.failovers(r.Failovers)
	if r.Verdict == record.Violation {
		t.Printf("%s", t.verdict(dir, r, a))
		t.Checkers(r.Checkers)
		t.Printf("\n")
	} else {
		t.statistics(r)
		t.Checkers(r.Checkers)
		t.Printf("\n%s", t.verdict(dir, r, a))
	}
	t.inventory(a, r.Scope)
	t.Printf("\n")
}

// Soak prints the verdict of the soak in dir, as briefly as that of a run. growth holds its report.GrowthLines.
func (t *Terminal) Soak(dir string, r checker.Report, growth []report.ScopeLine) {
	a := report.SoakAnswers(dir, r, growth)
	r = format.Texts(r, format.Readable)
	t.Printf("\n")
	t.failovers(r.Failovers)
	t.Printf("%s", t.verdict(dir, r, a))
}

// inventory prints the lines of a scope that the answers lack.
func (t *Terminal) inventory(a answers.Answers, s *record.Scope) {
	if s == nil {
		return
	}
	for _, line := range append(report.Inventory(a, s, true), report.CombinationLines(s.Combinations)...) {
		t.Printf("%s\n", t.labeled(line.Label, line.Text))
	}
}

// Scope prints what a verdict covers, in a few lines.
func (t *Terminal) Scope(s *record.Scope) {
	for _, line := range report.ScopeLines(s, true) {
		t.Printf("%s\n", t.labeled(line.Label, line.Text))
	}
}

// statistics prints the tables of operations, errors and faults.
func (t *Terminal) statistics(r checker.Report) {
	if rows := report.Operations(r.Stats); len(rows) > 1 {
		t.Printf("%s  longest period without a successful operation: %s\n\n", t.Table(rows),
			format.Latency(r.Stats.Gap.Length()))
		if again := r.Stats.Resent; again > 0 {
			t.Printf("  writes retried in sessions: %d, of which %d had already taken effect\n\n", again, r.Stats.Repeated)
		}
	}
	if rows := report.Failures(r.Stats); len(rows) > 1 {
		t.Printf("%s\n", t.Table(rows))
	}
	t.recipe(r.Recipe)
	missed := missed(r.Faults)
	rows := slices.DeleteFunc(report.Faults(r), func(row []string) bool { return slices.Contains(missed, row[0]) })
	if len(rows) > 1 {
		t.Printf("%s\n", t.Table(rows))
		t.jointChanges(r.Coverage.Rows)
	}
}

// Checkers prints one line for each checker.
func (t *Terminal) Checkers(all []checker.Result) {
	for _, result := range all {
		mark := t.Paint(Green, "✓")
		switch {
		case result.Skipped:
			mark, result.Summary = t.Paint(Dim, "-"), "skipped, nothing to compare"
		case result.Verdict == record.Inconclusive:
			mark = t.Paint(Yellow, "?")
		case result.Verdict != record.Pass:
			mark = t.Paint(Red, "✗")
		}
		t.Printf("  %s %s\n", mark, t.Hanging(result.Name+": "+result.Summary, 4))
	}
}

// Headline formats a verdict followed by its meaning.
func (t *Terminal) Headline(v record.Verdict, meaning string) string {
	return fmt.Sprintf("%s  %s\n", t.Paint(VerdictColor(string(v)), strings.ToUpper(string(v))), meaning)
}

// verdict formats the answers for the test in dir, its failures, and the other reasons for its verdict.
func (t *Terminal) verdict(dir string, r checker.Report, a answers.Answers) string {
	return fit(t.verdictPassages(dir, r, a), math.MaxInt)
}

func (t *Terminal) verdictPassages(dir string, r checker.Report, a answers.Answers) []passage {
	opening := t.answerPassages(dir, a)
	if a.Failure == nil { // the reasons then say what went wrong, and come first
		return slices.Concat(opening[:1], t.failures(r, a), t.reasons(r), opening[1:])
	}
	return slices.Concat(opening, t.failures(r, a), t.warnings(r), t.reasons(r))
}

// reasons formats the reasons of a verdict that belong to no failure.
func (t *Terminal) reasons(r checker.Report) (all []passage) {
	reasons, weaker := report.Supporting(withoutSymptoms(r))
	reasons = foremost(reasons)
	for i, reason := range reasons {
		if i == mostReasons && len(reasons) > mostReasons+1 {
			more := 0
			for _, unreported := range reasons[i:] {
				more += max(1, unreported.More)
			}
			all = append(all, whole(fmt.Sprintf("  - and %d more", more)))
			break
		}
		if i > 0 {
			all = append(all, newPassage(t.bullet(reason.Text), 0, useful))
			continue
		}
		all = append(all, newPassage(t.bullet(reason.Text), 2, essential))
		if details := reason.Details; len(details) > 0 {
			if more := len(details) - mostDetails; more > 0 {
				details = append(details[:mostDetails:mostDetails], "and "+format.Of(more, "more line")+" in the report")
			}
			all = append(all, newPassage(t.details(details), 1, essential))
		}
	}
	var doubts []record.Reason
	if t.Brief { // a run that has failed need not have tested enough
		doubts = doubtsBesideFailure(weaker)
		weaker = slices.DeleteFunc(weaker, func(r record.Reason) bool { return r.Verdict == record.Inconclusive })
	}
	if len(weaker) > 0 {
		all = append(all, prose(t.weakerReasons(weaker), 1, useful))
	}
	if len(doubts) > 0 && r.Verdict != record.Harness {
		all = append(all, prose(t.weakerReasons(doubts), 2, useful))
	}
	return all
}

// warnings formats the notes that may explain a failure. Full output has them in its scope.
func (t *Terminal) warnings(r checker.Report) (all []passage) {
	if !t.Brief {
		return nil
	}
	for i, warning := range record.Warnings(r.Scope) {
		if text := t.labeled("warning", warning); i < mostReasons/2 {
			all = append(all, whole(text))
		} else {
			all = append(all, newPassage(text, 0, useful))
		}
	}
	return all
}

// doubtsBesideFailure returns the inconclusive reasons that may explain a failure or be a second one: data outside
// {data}, an operation that never worked, or an unexplained exit. Beside a harness error, they only follow from that.
func doubtsBesideFailure(weaker []record.Reason) (doubts []record.Reason) {
	for _, r := range weaker {
		switch {
		case r.Verdict == record.Harness:
			return nil
		case r.Verdict != record.Inconclusive:
		case r.Checker == runner.NameProcesses, r.Checker == checker.NameAvailability, r.Doubt == doubt.DataElsewhere:
			doubts = append(doubts, r)
		}
	}
	return doubts
}

func (t *Terminal) bullet(text string) string { return "  - " + t.Hanging(text, 4) }

// details formats the lines below a bullet.
func (t *Terminal) details(lines []string) string {
	var b strings.Builder
	for _, line := range lines {
		b.WriteString("      " + t.Hanging(line, 8) + "\n")
	}
	return b.String()
}

// weakerReasons describes the findings that did not decide the verdict, so that they are not mistaken for further
// violations. Coverage gaps are only counted.
func (t *Terminal) weakerReasons(reasons []record.Reason) string {
	var b strings.Builder
	shown, gaps, others := 0, 0, 0
	for _, reason := range foremost(reasons) {
		switch {
		case reason.Checker == checker.NameCoverage:
			gaps += max(1, reason.More)
		case shown < mostReasons/2:
			shown++
			b.WriteString(t.Paragraph(fmt.Sprintf("Also (%s): %s", reason.Verdict, reason.Text)))
		default:
			others += max(1, reason.More)
		}
	}
	var counts []string
	if gaps > 0 {
		counts = append(counts, format.Of(gaps, "coverage gap"))
	}
	if others > 0 {
		counts = append(counts, format.Of(others, "lesser finding"))
	}
	if len(counts) > 0 {
		b.WriteString(t.Paragraph("The report also lists " + strings.Join(counts, " and ") + "."))
	}
	return b.String()
}

// mostReasons is how many reasons are printed. The report has all of them.
const mostReasons = 6

// mostDetails is how many lines of detail are printed for the first reason.
const mostDetails = 12

// foremost orders the reasons within each verdict so that likely causes precede their consequences: the runner's own
// findings first, and coverage gaps last. reasons must be sorted by severity.
func foremost(reasons []record.Reason) []record.Reason {
	reasons = slices.Clone(reasons)
	for from := 0; from < len(reasons); {
		to := from + 1
		for to < len(reasons) && reasons[to].Verdict == reasons[from].Verdict {
			to++
		}
		slices.SortStableFunc(reasons[from:to], func(a, b record.Reason) int { return cmp.Compare(order(a), order(b)) })
		from = to
	}
	return reasons
}

func order(r record.Reason) int {
	switch r.Checker {
	case judge.NameInvariants, judge.NameLiveness, runner.NameProcesses, runner.NameRun:
		return 0
	case checker.NameCoverage:
		return 2
	}
	return 1
}

// jointChanges prints the outcomes of concurrent membership changes.
func (t *Terminal) jointChanges(rows []progress.CoverageRow) {
	for _, row := range rows {
		if row.Joint != nil {
			t.Printf("%s\n", t.Paragraph(fmt.Sprintf("%s: %s", row.Fault, row.Joint)))
		}
	}
}

// VerdictColor returns the color of a verdict, or of a status such as "under way".
func VerdictColor(verdict string) Style {
	switch record.Verdict(verdict) {
	case record.Pass:
		return Green
	case record.Violation, record.Harness:
		return Red
	}
	return Yellow
}

// recipe prints how each step of a recipe affected clients.
func (t *Terminal) recipe(r *progress.Recipe) {
	if r != nil {
		t.Printf("%s%s\n", t.Table(r.Table()), t.Paragraph(r.Bound()))
	}
}
