package command

import (
	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/search"
	"coup/internal/command/terminal"
	"coup/internal/judge/clusters"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// A runResult is the output of --json for a run: the content of verdict.json plus the run's paths.
type runResult struct {
	Run  string `json:"run,omitempty"`    // the run's directory
	Page string `json:"report,omitempty"` // the HTML report
	rundir.Verdict
	Clusters []clusterResult `json:"clusters,omitempty"` // only if there are several
}

// A clusterResult describes one cluster of a run.
type clusterResult struct {
	Run     string         `json:"run,omitempty"` // its directory
	Nodes   int            `json:"nodes"`
	Seed    uint64         `json:"seed"`
	Verdict record.Verdict `json:"verdict"`
	Ignored string         `json:"ignored,omitempty"` // why its verdict does not count
	Role    clusters.Role  `json:"role,omitempty"`
}

// resultOfSearch returns the runResult of a search, with a list of its clusters.
func resultOfSearch(s search.Result) runResult {
	result := resultOf(s.Dir, s.Report)
	if len(s.Clusters) > 1 {
		for _, c := range s.Clusters {
			result.Clusters = append(result.Clusters,
				clusterResult{resultOf(c.Dir, c.Report).Run, c.Nodes, c.Seed, c.Report.Verdict, s.Rule(c).Why, c.Role})
		}
	}
	return result
}

// resultOf returns the runResult of a verdict. dir is empty for a standalone history.
func resultOf(dir string, checked checker.Report) runResult {
	result := runResult{Verdict: rundir.NewVerdict(checked)}
	if dir != "" {
		result.Run, result.Page = terminal.RelativePath(dir), terminal.RelativePath(report.Page(dir))
	}
	return result
}
