package terminal

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/runner"
)

// Conclusion prints what came of a run. Of one that was interrupted, or that never began, it is what matters.
func (t *Terminal) Conclusion(c runner.Conclusion, o runner.Options, interrupted bool) {
	if interrupted || c.Report.Stats.Invoked == 0 {
		t.brief(c.Report)
	} else {
		t.Report(c.Report)
	}
	t.Locations(c.Dir, c.Report)
	t.Printf("  %-7s %s\n", "repeat", o.Repeat)
}

// Locations says where a run and its report are, and how to see what was wrong.
func (t *Terminal) Locations(dir string, r checker.Report) {
	t.NextSteps(dir, r)
	t.Printf("  %-7s %s\n", "run", RelativePath(dir))
	if _, err := os.Stat(report.Page(dir)); err == nil {
		t.Printf("  %-7s %s\n", "report", RelativePath(report.Page(dir)))
	}
}

// NextSteps has the commands that show what was wrong with the run in a folder.
func (t *Terminal) NextSteps(dir string, r checker.Report) {
	for _, reason := range foremost(r.Reasons) {
		if command := report.Moment(RelativePath(dir), reason.At); command != "" {
			t.Printf("  %-7s %s\n", "moment", t.Program.Command(command))
			t.Printf("  %-7s %s explain %s\n", "rule", t.Program, report.Quote(report.Explained(reason)))
			return
		}
	}
}

// brief prints the verdict, and in a line what there was.
func (t *Terminal) brief(r checker.Report) {
	told := r
	told.Reasons = slices.DeleteFunc(slices.Clone(r.Reasons),
		func(r checker.Reason) bool { return r.Checker == checker.NameCoverage })
	if len(told.Reasons) == 0 {
		told.Reasons = r.Reasons
	}
	t.Printf("\n%s", t.verdict(told))
	if r.Stats.Invoked > 0 {
		line := fmt.Sprintf("%s operations, %s ok.", format.Count(r.Stats.Invoked), format.Count(r.Stats.OK))
		for _, c := range r.Checkers {
			if c.Name == checker.NameLinearizability {
				line += " " + c.Summary
			}
		}
		if missed := missed(r.Faults); len(missed) > 0 {
			line += fmt.Sprintf(" %d of %d planned kinds of faults never came.", len(missed), len(r.Faults))
		}
		t.Wrapf("%s", line)
	}
	t.Printf("\n")
}

// missed are the faults that were planned and never installed.
func missed(faults []checker.FaultCount) (names []string) {
	for _, f := range faults {
		if f.Planned > 0 && f.Installed == 0 {
			names = append(names, f.Fault)
		}
	}
	return names
}

// Report prints figures, coverage and verdict.
func (t *Terminal) Report(r checker.Report) {
	r = format.Texts(r, format.Readable)
	t.Printf("\n")
	if rows := report.Operations(r.Stats); len(rows) > 1 {
		t.Printf("%s  longest time in which no operation succeeded: %s\n\n", t.Table(rows),
			format.Latency(r.Stats.Gap.Length()))
		if again := r.Stats.Resent; again > 0 {
			t.Printf("  sent again in sessions: %d changes, of which %d had taken effect before\n\n", again, r.Stats.Repeated)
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
	if len(missed) > 0 {
		t.Printf("%s\n", t.Paragraph("never came: "+strings.Join(missed, ", ")))
	}
	t.Checkers(r.Checkers)
	t.Printf("\n%s\n", t.verdict(r))
}

// Checkers prints a line of each.
func (t *Terminal) Checkers(all []checker.Result) {
	for _, result := range all {
		mark := t.Paint(Green, "✓")
		if result.Verdict != checker.Pass {
			mark = t.Paint(Red, "✗")
		}
		t.Printf("  %s %s\n", mark, t.Hanging(result.Name+": "+result.Summary, 4))
	}
}

// Headline is a verdict with what it means.
func (t *Terminal) Headline(v checker.Verdict, meaning string) string {
	return fmt.Sprintf("%s  %s\n", t.Paint(VerdictColor(string(v)), strings.ToUpper(string(v))), meaning)
}

// verdict is the answer in words, with the reasons for it.
func (t *Terminal) verdict(r checker.Report) string {
	var b strings.Builder
	b.WriteString(t.Headline(r.Verdict, r.Meaning()))
	reasons := foremost(r.Reasons)
	for i, reason := range reasons {
		if i == mostReasons && len(reasons) > mostReasons+1 {
			more := 0
			for _, untold := range reasons[i:] {
				more += max(1, untold.More)
			}
			fmt.Fprintf(&b, "  - and %d more\n", more)
			break
		}
		b.WriteString("  - " + t.Hanging(reason.Text, 4) + "\n")
		if i > 0 || reason.Verdict != checker.Violation {
			continue
		}
		// The operations that break the rule are told of the first violation.
		for _, detail := range reason.Details[:min(len(reason.Details), mostDetails)] {
			b.WriteString("      " + t.Hanging(detail, 8) + "\n")
		}
		if more := len(reason.Details) - mostDetails; more > 0 {
			fmt.Fprintf(&b, "      and %d lines more in the report\n", more)
		}
	}
	return b.String()
}

// mostReasons is how many reasons are told on a terminal; the report has them all.
const mostReasons = 6

// mostDetails is how many lines are told of the first violation.
const mostDetails = 12

// foremost puts what the run itself found before what follows from it, within each verdict. The
// reasons come strongest first.
func foremost(reasons []checker.Reason) []checker.Reason {
	reasons = slices.Clone(reasons)
	for from := 0; from < len(reasons); {
		to := from + 1
		for to < len(reasons) && reasons[to].Verdict == reasons[from].Verdict {
			to++
		}
		slices.SortStableFunc(reasons[from:to], func(a, b checker.Reason) int { return cmp.Compare(order(a), order(b)) })
		from = to
	}
	return reasons
}

func order(r checker.Reason) int {
	switch r.Checker {
	case runner.NameInvariants, runner.NameLiveness, runner.NameProcesses, runner.NameRun:
		return 0
	case checker.NameCoverage:
		return 2
	}
	return 1
}

// jointChanges tells what came of administrators who were at odds.
func (t *Terminal) jointChanges(rows []checker.CoverageRow) {
	for _, row := range rows {
		if row.Joint != nil {
			t.Printf("%s\n", t.Paragraph(fmt.Sprintf("%s: %s", row.Fault, row.Joint)))
		}
	}
}

// VerdictColor is the colour of a verdict, or of what stands in its place.
func VerdictColor(verdict string) Style {
	switch checker.Verdict(verdict) {
	case checker.Pass:
		return Green
	case checker.Violation, checker.Harness:
		return Red
	}
	return Yellow
}

// recipe prints what the steps of a recipe did to clients.
func (t *Terminal) recipe(r *checker.Recipe) {
	if r != nil {
		t.Printf("%s%s\n", t.Table(r.Table()), t.Paragraph(r.Bound()))
	}
}
