package terminal

import (
	"os"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/answers"
	"coup/internal/results/report"
)

// The lengths of a brief verdict in lines, without the paths and commands that follow it.
const (
	passLines         = 13
	failureLines      = 23
	extraFailureLines = 12 // for each further failure
)

// briefReport prints the summary of a verdict. The table of a recipe or of failovers precedes it, because that is
// the run's result.
func (t *Terminal) briefReport(dir string, r checker.Report) {
	a := report.Answers(dir, r)
	r = format.Texts(r, format.Readable)
	t.recipe(r.Recipe)
	t.failovers(r.Failovers)
	t.Printf("%s", t.summary(dir, r, a))
}

// summary formats a verdict so that it fits on one screen. The texts of r must be readable.
func (t *Terminal) summary(dir string, r checker.Report, a answers.Answers) string {
	limit := failureLines + extraFailureLines*max(0, len(r.DistinctFailures)-1)
	if r.Verdict == record.Pass && len(r.DistinctFailures) == 0 {
		limit = passLines
	}
	if r.Stats.OK == 0 && r.Verdict != record.Pass { // what such a run has covered is beside the point
		a = a.Without(answers.History, answers.Faults, answers.Failover, answers.NotTested, "note")
	}
	return fit(t.verdictPassages(dir, r, a), limit)
}

// closing prints the path of the report in dir, and the command that runs the test again.
func (t *Terminal) closing(dir, repeat string) {
	if _, err := os.Stat(report.Page(dir)); err == nil {
		t.Printf("  %-7s %s\n", "report", RelativePath(report.Page(dir)))
	} else {
		t.Printf("  %-7s %s\n", "run", RelativePath(dir))
	}
	t.Printf("  %-7s %s\n", "repeat", repeat)
}
