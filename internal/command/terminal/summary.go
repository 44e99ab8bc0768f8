package terminal

import (
	"os"
	"path/filepath"
	"slices"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/report"
)

// The lengths of a brief verdict in lines, without the paths and commands that follow it.
const (
	passLines         = 13
	failureLines      = 25
	extraFailureLines = 12 // for each further failure
)

// briefReport prints the summary of a verdict. The table of a recipe or of failovers precedes it, because that is
// the run's result.
func (t *Terminal) briefReport(r checker.Report) {
	r = format.Texts(r, format.Readable)
	t.recipe(r.Recipe)
	t.failovers(r.Failovers)
	t.Printf("%s", t.summary(r))
}

// summary formats a verdict and its scope so that they fit on one screen. The texts of r must be readable.
func (t *Terminal) summary(r checker.Report) string {
	limit := failureLines + extraFailureLines*max(0, len(r.DistinctFailures)-1)
	if r.Verdict == checker.Pass && len(r.DistinctFailures) == 0 {
		limit = passLines
	}
	passages := t.verdictPassages(r)
	if r.Stats.OK > 0 || r.Verdict == checker.Pass {
		passages = append(passages, t.scopePassages(r)...)
	}
	return fit(passages, limit)
}

// scopePassages describes what a verdict covers. That qualifies a pass, but matters little beside a failure.
func (t *Terminal) scopePassages(r checker.Report) (all []passage) {
	for _, line := range report.ScopeLines(r.Scope, true) {
		switch text := t.scopeLine(line); {
		case r.Verdict != checker.Pass && len(r.DistinctFailures) > 0:
			if line.Label == "injected" {
				all = append(all, prose(text, 1, optional))
			}
		case line.Label == "checked":
			all = append(all, prose(text, 1, essential))
		case slices.Contains(record.Warnings(r.Scope), line.Text):
			all = append(all, prose(text, 1, essential))
		case line.Label == "note":
			all = append(all, prose(text, 0, useful))
		case line.Label == "skipped":
			all = append(all, prose(text, 1, optional))
		case line.Label != record.NoteSchedule: // the counts of faults say as much
			all = append(all, prose(text, 1, useful))
		}
	}
	for _, line := range report.Advice(r) {
		all = append(all, prose(t.scopeLine(line), 1, useful))
	}
	return all
}

// closing prints the path of the report in dir, and ends with the command to run next.
func (t *Terminal) closing(dir string, r checker.Report, repeat string) {
	if _, err := os.Stat(report.Page(dir)); err == nil {
		t.Printf("  %-7s %s\n", "report", RelativePath(report.Page(dir)))
	} else {
		t.Printf("  %-7s %s\n", "run", RelativePath(dir))
	}
	t.Printf("  %-7s %s\n", "repeat", repeat)
	if i := slices.IndexFunc(r.DistinctFailures, func(f checker.Failure) bool { return f.Known == "" }); i >= 0 {
		dir = filepath.Join(dir, filepath.FromSlash(r.DistinctFailures[i].In))
		t.Printf("  %-7s %s\n", "next", t.Program.Command("coup replay "+format.Quote(RelativePath(dir)))+
			format.Readable(report.EndpointFlags(dir)))
	}
}
