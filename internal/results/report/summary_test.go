package report

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

// Catches a summary of a run of several weeks that is too large for GitHub to show, and one that is truncated within a
// table row.
func TestTheSummaryOfALongRunIsShown(t *testing.T) {
	evidence := record.Evidence{}
	for i := range 30_000 {
		at := time.Duration(i) * time.Minute
		evidence.Faults = append(evidence.Faults, record.Fault{
			ID: i, Name: "isolate-leader", Targets: []string{"n1"}, Attempt: record.Installed, Healing: record.Healed,
			Begun: at, Cleared: at + time.Second,
		})
	}
	report := checker.Report{Verdict: record.Inconclusive}
	report.Coverage.Rows = []progress.CoverageRow{{Fault: "isolate-leader"}}
	var b strings.Builder
	require.NoError(t, writeSummary(&b, rundir.Info{Command: []string{"coup", "soak"}}, evidence, report, nil, answers.Answers{}))
	require.Less(t, b.Len(), 1<<20)
	require.Greater(t, b.Len(), 900_000, "as much as there is room for")
	require.Regexp(t, `\d+\.000s \|  \|\n\nThe rest is in report\.html\.\n\n</details>\n$`, b.String()[b.Len()-200:])
	require.Contains(t, b.String()[:200], "To run it again: `coup soak --seed 0`\n")
}

// Catches a report without the clients' recovery time, and a command that does not reproduce the run.
func TestReportsForCITellTheRecovery(t *testing.T) {
	info := rundir.Info{Command: []string{"coup", "run"},
		Options: json.RawMessage(`{"repeat":"coup run --env sim --seed 3"}`)}
	report := checker.Report{
		Faults: []checker.FaultCount{{Fault: "split", Planned: 1, Installed: 1, Verdict: record.Pass}, {Fault: "grow"}},
		Recovery: []stats.Recovery{{Fault: "all", Count: 1, Median: ms(706)}, {Fault: "split", Count: 1, Median: ms(706),
			Longest: ms(706), Healed: ms(10), P99: ms(3)}},
	}
	var summary, junit strings.Builder
	require.NoError(t, writeSummary(&summary, info, record.Evidence{}, report, nil, answers.Answers{}))
	require.Contains(t, summary.String(), "| split | 1 | 706ms | 706ms | 10ms | 3.0ms |")
	require.Contains(t, summary.String(), "To run it again: `coup run --env sim --seed 3`\n")
	require.NoError(t, writeJUnit(&junit, info, report))
	require.Equal(t, 1, strings.Count(junit.String(), "<system-out>"))
	require.Contains(t, junit.String(), "<system-out>recovery: 706ms; from healing: 10ms</system-out>")
}

// Catches a page for several systems that does not show which one failed, and one that shows a suite as passed although
// the run did not pass.
func TestReportsNameTheSystem(t *testing.T) {
	info := rundir.Info{Name: "run", Environment: "netns",
		Versions: map[string]string{"coup": "v1", "go": "1", "orders-db": ""}}
	report := checker.Report{Verdict: record.Inconclusive, Reasons: []record.Reason{{Verdict: record.Inconclusive,
		Checker: "run", Text: "Interrupted after 3s."}}}
	var summary, junit, page strings.Builder
	require.NoError(t, writeSummary(&summary, info, record.Evidence{}, report, nil, answers.Answers{}))
	require.Contains(t, summary.String(), "run of orders-db on netns")
	require.NoError(t, writeReport(&page, t.TempDir(), info, record.Evidence{}, report, "", nil, answers.Answers{}))
	require.Contains(t, page.String(), "<title>INCONCLUSIVE: run of orders-db on netns")
	require.NoError(t, writeJUnit(&junit, info, report))
	require.Contains(t, junit.String(), `<testsuite name="coup.run.netns.orders-db" tests="1" failures="0" errors="1"`)
}

// Catches a column separator that is escaped twice, which leaves a backslash or splits the cell.
func TestSummaryEscapesColumnSeparatorsOnce(t *testing.T) {
	info := rundir.Info{Endpoints: []record.Endpoint{{Node: "n1", URL: "a|b\nc"}}}
	var summary strings.Builder
	require.NoError(t, writeSummary(&summary, info, record.Evidence{}, checker.Report{}, nil, answers.Answers{}))
	require.Contains(t, summary.String(), `| n1 | writer | a\|b c |`)
}
