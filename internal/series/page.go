package series

import (
	"fmt"
	"os"

	"coup/checker"
	"coup/internal/report"
)

// Page returns the report of a series whose directory is dir.
func (r Report) Page(about report.Info, dir string) report.Series {
	page := report.Series{
		Info: about, Verdict: r.Verdict, Ops: r.Ops, OK: r.OK, Line: r.Summary() + ".", Repeat: about.Repeat(),
		Files:  []string{FileReport},
		Tables: []report.Table{{Name: "Faults", Rows: r.Kinds()}},
	}
	for _, run := range r.Runs {
		if run.Verdict == checker.Pass {
			continue
		}
		found := report.Finding{Name: fmt.Sprintf("seed %d", run.Seed), Verdict: run.Verdict,
			Ways: []report.Way{{To: "To reproduce", Command: run.Repeat}}}
		for _, reason := range run.Reasons {
			found.Reasons = append(found.Reasons, reason.Text)
		}
		if _, err := os.Stat(report.Page(run.Dir)); run.Dir != "" && err == nil {
			found.Page = report.Within(dir, report.Page(run.Dir))
		}
		page.Findings = append(page.Findings, found)
	}
	return page
}
