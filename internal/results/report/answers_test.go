package report

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/judge"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

func readReport(t *testing.T, dir, name string) string {
	text, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(text)
}

// passOf returns the verdict of a run that has n of everything that can make a summary long.
func passOf(n int) checker.Report {
	r := checker.Report{Verdict: record.Pass, Stats: stats.Stats{Invoked: 900, OK: 900}, Scope: &record.Scope{
		Keys: 9, PorcupineKeys: 9, LinearizableOps: 900, UntestedClasses: []string{"clock"},
		Disruptions: &record.Disruptions{LeaderKills: 2}}}
	record.Warn(r.Scope, "Killed containers kept their unsynced writes.")
	for i := range n {
		r.Scope.Injected = append(r.Scope.Injected, fmt.Sprint("fault-", i))
		r.Scope.Skipped = append(r.Scope.Skipped, record.SkippedFault{Fault: fmt.Sprint("other-", i), Reason: fmt.Sprint("no ", i)})
		r.Scope.Note(fmt.Sprintf("This is note %d.", i))
		r.Checkers = append(r.Checkers, checker.Result{Name: fmt.Sprint("check-", i), Verdict: record.Pass})
		r.Failovers = append(r.Failovers, stats.Failover{At: time.Duration(i) * time.Second})
		r.Coverage.Rows = append(r.Coverage.Rows, progress.CoverageRow{Fault: fmt.Sprint("fault-", i)})
	}
	return r
}

func TestAPassingSummaryIsShortAndSaysNothingTwice(t *testing.T) {
	for _, n := range []int{0, 5, 8, 9, 10, 11, 12, 13, 14, 15, 16, 200} {
		dir, r := t.TempDir(), passOf(n)
		require.NoError(t, Render(judge.Result{Dir: dir, Info: rundir.Info{Name: "verify"}, Report: r}))
		text := readReport(t, dir, fileSummary)
		require.LessOrEqual(t, strings.Count(text, "\n"), 40, text)
		require.Contains(t, strings.Split(text, "\n")[4], "**history**: linearizable: 900 operations")
		for _, once := range []string{"Porcupine", "clock faults", "unsynced writes", "leader kills", "To run it again"} {
			require.LessOrEqual(t, strings.Count(text, once), 1, "%s in:\n%s", once, text)
		}
		require.LessOrEqual(t, strings.Count(text, "This is note 0."), 1, text)
		require.Equal(t, strings.Count(text, "<details>"), strings.Count(text, "</details>"))

		series := Series{Verdict: record.Pass, Answers: Answers(dir, r), Scope: r.Scope, Repeat: "coup batch",
			Notes: slices.Repeat([]string{"A note."}, n), TopMarkdown: strings.Repeat("known\n", n)}
		require.NoError(t, series.Write(dir))
		shown, _, folded := strings.Cut(readReport(t, dir, fileSummary), "<details>")
		require.True(t, folded)
		require.Less(t, strings.Count(shown, "\n"), 40, shown)
	}
}

func TestAFaultWithoutTimeIsNoSkippedTest(t *testing.T) {
	r := checker.Report{Verdict: record.Pass,
		Faults: []checker.FaultCount{{Fault: "split", Planned: 1, Installed: 1, Verdict: record.Pass},
			{Fault: "bridge", Verdict: record.Pass}, {Fault: "grow", Skipped: 1, Verdict: record.Pass}},
		Scope: &record.Scope{Skipped: []record.SkippedFault{{Fault: "bridge", Reason: "not reached in the time available"},
			{Fault: "delay", Reason: "needs sch_netem"}}}}
	var junit strings.Builder
	require.NoError(t, writeJUnit(&junit, rundir.Info{}, r))
	require.Contains(t, junit.String(), `tests="3" failures="0" errors="0" skipped="2"`)
	require.NotContains(t, junit.String(), `name="bridge"`)
	require.Contains(t, junit.String(), `<property name="scope.skipped" value="bridge (not reached`)
}

func TestUsersTextStaysTextInTheAnswers(t *testing.T) {
	const hostile = "<script>x</script> ](javascript:x) [a](b) **b** \x1b[2J\n# h `</details>`"
	f := &answers.Failure{Status: hostile, Command: "coup replay '<i>``'", Page: "javascript:x/report.html",
		Porcupine: answers.Visualization{Key: hostile, Path: "linearizability/a%2F) <i>.html"},
		Title:     hostile, Hint: hostile, Suspects: []checker.Suspect{{Text: hostile}}}
	dir := t.TempDir()
	a := answers.Test{Report: checker.Report{Verdict: record.Violation}, Failure: f}.Answers()
	require.NoError(t, Series{Verdict: record.Violation, Answers: a}.Write(dir))
	page, summary := readReport(t, dir, fileReport), readReport(t, dir, fileSummary)
	require.NotRegexp(t, `<script>|<i>|\x1b|href="javascript:|</details>`, page)
	require.Contains(t, page, `href="linearizability/a%252F%29%20%3Ci%3E.html"`)
	require.NotRegexp(t, `<script>|\x1b|[^\\]\[a\]|\*\*b|\n# h|</details>`, summary)
	require.Contains(t, summary, `[Porcupine's page for &lt;script&gt;x&lt;/script&gt; \](javascript:x)`)
	require.Contains(t, summary, "](linearizability/a%252F%29%20%3Ci%3E.html)")
	require.Contains(t, summary, "``` coup replay '<i>``' ```")
}

func TestAJSONLogRecordIsOneReadableLine(t *testing.T) {
	for line, want := range map[string]string{
		`{"time":"2027-01-04T14:01:14.855337Z","level":"INFO","msg":"node starts","node":"n1","seed":10689604400185101878}`: "14:01:14.855 INFO node starts  node=n1 seed=10689604400185101878",
		`{"level":"warn", "ts":1.5, "message":"a\nb", "error":"no\nleader", "peer":{"id": [1, 2]}}`:                         `1.5 WARN a b  error="no\nleader" peer={"id":[1,2]}`,
		`{"msg":"only"}`: "only",
	} {
		require.Equal(t, want, ReadableLog(line))
	}
	for _, line := range []string{"plain", `{"msg":"cut…`, `{"key":"k1"}`, `{}`, `{"msg":"a"} {"msg":"b"}`, `[1]`} {
		require.Equal(t, line, ReadableLog(line))
	}
}

func TestAQuotedRecordIsReadableAlthoughItIsTruncated(t *testing.T) {
	lines := FailureLines(checker.Failure{Suspects: []checker.Suspect{{Log: []string{
		`n1, 0.8s after the symptom: {"level":"WARN","msg":"request failed","status":504,"story":"received; aft`,
		`n2: {"msg":"whole"}`, `n3: {"key":"k1","val`, "n4: plain: text"}}}})
	require.Equal(t, []string{"n1, 0.8s after the symptom: WARN request failed  status=504 …", "n2: whole",
		`n3: {"key":"k1","val`, "n4: plain: text"}, lines[1].Quotes)
}

func TestTheFailureOfASoakNamesItsTwoClocks(t *testing.T) {
	f := checker.Failure{Symptoms: 1, At: 90 * time.Second, In: "../20270101T000000Z"}
	require.NotContains(t, FailureSummary(f), "soak")
	f.In = "windows/20270101T000000Z"
	require.Contains(t, FailureSummary(f), "into the soak; other times count within its window")
}
