package report

import (
	"encoding/xml"
	"errors"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/results/rundir"
)

// reportOf checks a run, and returns its report page and the SVG in it, which must be well-formed.
func reportOf(t *testing.T, run *rundir.Run) (page, drawing string) {
	t.Helper()
	_, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	page = text(t, run.Dir(), fileReport)
	drawing = page[strings.Index(page, "<svg"):]
	drawing = drawing[:strings.Index(drawing, "</svg>")+len("</svg>")]
	decoder := xml.NewDecoder(strings.NewReader(strings.Replace(drawing, " hidden>", ">", 1)))
	for {
		if _, err := decoder.Token(); errors.Is(err, io.EOF) {
			return page, drawing
		} else if err != nil {
			t.Fatalf("the drawing is not well-formed: %v", err)
		}
	}
}

// Catches a page that needs the network or another file, and one that does not show what happened.
func TestTheReportStandsAlone(t *testing.T) {
	run, _ := recordRun(t, 0)
	page, drawing := reportOf(t, run)
	for _, reference := range regexp.MustCompile(`(?:src|href|url|import)\s*[=(]\s*"?([^")\s>]+)`).
		FindAllStringSubmatch(page, -1) {
		if name := reference[1]; !strings.HasPrefix(name, "#") && !strings.HasPrefix(name, "data:") {
			require.FileExists(t, filepath.Join(run.Dir(), name), "a link leads nowhere")
		}
	}
	require.NotContains(t, strings.ReplaceAll(page, `xmlns="http://www.w3.org/2000/svg"`, ""), "http")
	for _, want := range []string{
		"<b>PASS</b> no violation was found in what was tested", "seed 42",
		"<td>kill-leader</td><td>1/1</td><td>3.9s</td>", "coup verify --seed 42",
	} {
		require.Contains(t, page, want)
	}
	for _, want := range []string{
		"kill-leader n1: began at 8.000s, healed at 12.500s", "n1 leads term 1", ">final reads<",
		"6 ok, 0 fail, 0 info",
	} {
		require.Contains(t, drawing, want)
	}
	require.NotContains(t, drawing, "broken")
}

// Catches a violation that is misplaced on the time axis, or does not link to its own diagram.
func TestTheReportShowsWhereItBroke(t *testing.T) {
	run, _ := recordRun(t, 2)
	page, drawing := reportOf(t, run)
	require.Contains(t, page, "<b>VIOLATION</b>")
	require.Contains(t, page, `<a href="linearizability/k1.html">`)
	require.Contains(t, drawing,
		`<g class="broken" data-reason="reason-0" tabindex="0" role="link"><title>1.0s: k1 is not linearizable. Process 1 read 0 from n2 at 1.025 s`)
}

// Catches a name that becomes markup.
func TestTheReportEscapes(t *testing.T) {
	run, i := recordRun(t, 0)
	require.NoError(t, run.Observation(record.Observation{Asked: ms(950), Time: ms(951), Node: "<i>&",
		Role: "leader", Term: 2}))
	i.Problems = []string{"<script>alert(1)</script>"}
	require.NoError(t, run.Update(i))
	page, drawing := reportOf(t, run)
	require.NotContains(t, page, "<script>alert")
	require.NotContains(t, drawing, "<i>")
	require.Contains(t, drawing, "&lt;i&gt;&amp; leads term 2")
}

// Catches operations that are not counted in the interval in which they completed.
func TestBins(t *testing.T) {
	ops := []history.Op{
		{Invoke: ms(0), Return: ms(4), Outcome: history.OK},
		{Invoke: ms(90), Return: ms(150), Outcome: history.OK},
		{Invoke: ms(160), Return: history.Never, Outcome: history.Info},
		{Invoke: ms(199), Return: ms(200), Outcome: history.Fail},
	}
	require.Equal(t, []bin{
		{from: 0, to: ms(100), ended: endings{1, 0, 0}, p50: ms(4), p99: ms(4)},
		{from: ms(100), to: ms(200), ended: endings{1, 0, 1}, p50: ms(60), p99: ms(60)},
		{from: ms(200), to: ms(200), ended: endings{0, 1, 0}},
	}, binned(ops, ms(200)))
	require.LessOrEqual(t, len(binned(nil, 100*24*time.Hour)), 161)
}

func TestRoundTime(t *testing.T) {
	for d, want := range map[time.Duration]time.Duration{
		0: ms(100), ms(100): ms(100), ms(101): ms(200), ms(900): time.Second, 11 * time.Second: 20 * time.Second,
		51 * time.Second: time.Minute, 3 * time.Minute: 5 * time.Minute, 2 * time.Hour: 2 * time.Hour,
		25 * time.Hour: 48 * time.Hour,
	} {
		require.Equal(t, want, roundTime(d), "%v", d)
	}
}

// Catches a diagram that shows phases which the run never reached because it ended early.
func TestARunThatEndedEarlyHadNoFinalReads(t *testing.T) {
	drawing := string(drawTimeline(record.Evidence{Timeline: record.Timeline{Load: ms(1000), End: ms(20_000)}},
		checker.Report{}))
	require.Contains(t, drawing, ">workload<")
	require.NotContains(t, drawing, "final reads")
	require.NotContains(t, drawing, "quiet")
}
