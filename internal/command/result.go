package command

import (
	"coup/checker"
	"coup/internal/report"
	"coup/internal/terminal"
)

// resultOf is what a run came to, for programs: what verdict.json has, and where it is. dir is empty of a history by
// itself.
func resultOf(dir string, judged checker.Report) any {
	result := struct {
		Run  string `json:"run,omitempty"`    // its folder
		Page string `json:"report,omitempty"` // for people
		report.Verdict
	}{Verdict: report.Verdict{Schema: 1, Report: judged}}
	if dir != "" {
		result.Run, result.Page = terminal.RelativePath(dir), terminal.RelativePath(report.Page(dir))
	}
	return result
}
