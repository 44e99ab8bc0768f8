package command

import (
	"coup/checker"
	"coup/internal/present/report"
	"coup/internal/present/terminal"
)

// A runResult is the output of --json for a run: the content of verdict.json plus the run's paths.
type runResult struct {
	Run  string `json:"run,omitempty"`    // the run's directory
	Page string `json:"report,omitempty"` // the HTML report
	report.Verdict
}

// resultOf returns the runResult of a verdict. dir is empty for a standalone history.
func resultOf(dir string, checked checker.Report) runResult {
	result := runResult{Verdict: report.Verdict{Schema: 1, Report: checked}}
	if dir != "" {
		result.Run, result.Page = terminal.RelativePath(dir), terminal.RelativePath(report.Page(dir))
	}
	return result
}
