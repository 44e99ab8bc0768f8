//go:build browser

package web

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/nodelog"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// await waits until an expression is true.
func (p *tab) await(condition string) {
	p.t.Helper()
	run[int](p, `(async () => { while (!(`+condition+`)) await new Promise(r => setTimeout(r, 20)); return 0 })()`)
}

const markupLine = `</script><img src=x onerror="window.injected=1"> panic: gap`

// renderRound writes the report of a run whose round partitions n3 from 2 s to 6 s, and kills n1 from 4 s to 6 s.
func renderRound(t *testing.T) string {
	const s = time.Second
	r := judge.Result{Dir: t.TempDir(), Info: rundir.Info{Started: time.Unix(1e9, 0)}}
	r.Report.DistinctFailures = []checker.Failure{{Title: "n1 crashed", At: 7 * s}}
	r.Report.Reasons = []record.Reason{{Verdict: record.Violation, At: 4 * s, Anomaly: &record.Anomaly{Key: "k"},
		Proof: []record.Operation{{From: 2 * s, To: 4 * s}}}}
	r.Evidence.Timeline.End = 10 * s
	r.Evidence.Observations = []record.Observation{{Node: "n2", Role: "leader", Term: 3}}
	r.Evidence.Ops = []history.Op{{Process: 17, F: history.Read, Key: "k", Invoke: 2 * s, Return: 4 * s, Outcome: history.OK}}
	r.Evidence.Faults = []record.Fault{{Name: "combination", Targets: []string{"n2"}, Actions: []record.Fault{
		{Action: "split", Attempt: record.Installed, Targets: []string{"n3"}, Severs: true,
			CutAtTimes: []record.Link{{From: "n2", To: "n3"}},
			Cut:        []record.Link{{From: "n3", To: "n2"}}, Begun: 2 * s, From: 2 * s, To: 6 * s, Cleared: 6 * s},
		{Action: "kill-node", Attempt: record.Installed, Targets: []string{"n1"}, Killed: []string{"n1"},
			Begun: 4 * s, From: 4 * s, To: 6 * s, Cleared: 6 * s},
	}}}
	log, err := nodelog.Open(filepath.Join(r.Dir, "nodes/n1"), "node.log", 2)
	require.NoError(t, err)
	require.NoError(t, log.Add(r.Info.Started.Add(s), []byte(strings.Repeat("serving\n", 1000))))
	require.NoError(t, log.Add(r.Info.Started.Add(5*s), []byte(markupLine+"\n")))
	require.NoError(t, log.Close())
	require.NoError(t, report.Render(r))
	return report.Page(r.Dir)
}

func TestSelectionAndSearchInChromium(t *testing.T) {
	page := "file://" + renderRound(t)
	p := open(t, chromium(t), views[0], page)
	text := func(id string) string { return run[string](p, `$("`+id+`").textContent`) }
	links := func() string {
		return run[string](p, `[...$("reach").rows].slice(1).map(r => r.textContent.slice(0, 4)).join(" ")`)
	}
	p.await(`$("at").value == "7.000"`)
	require.Contains(t, text("replay"), "coup replay ")
	require.NotContains(t, text("timeline"), "combination")
	require.Equal(t, "n1✓✓ n2✓✓ n3✓✓", links())

	p.do(chromedp.Click(chromedp.ID("all")))
	at := run[[]float64](p, `(r => [r.x + r.width / 4, r.y + 5])(
		[...document.querySelectorAll(".period.fault rect")].at(-1).getBoundingClientRect())`)
	p.do(chromedp.MouseClickXY(at[0], at[1]))
	require.InDelta(t, 3, run[float64](p, `+$("at").value`), 0.05)
	require.Equal(t, "n1✓✓ n2✓~ n3✓✗", links())
	require.Contains(t, text("active"), "split n3")
	require.Contains(t, text("flight"), "process 17")

	p.do(chromedp.Focus(chromedp.ID("search")), chromedp.KeyEvent("PANIC"))
	require.Equal(t, "5.000sn1#2"+markupLine, text("logs"))
	require.False(t, run[bool](p, `"injected" in window || !!document.querySelector("img")`))
	p.do(chromedp.Click(chromedp.CSS("#logs div")))
	require.Equal(t, "n1–– n2–~ n3–✗", links())
	require.Equal(t, "none", text("flight"))
	p.picture("moment", true)

	run[int](p, `(document.querySelector("#reason-0 .look").click(), 0)`)
	require.Equal(t, "k 4.000", run[string](p, `$("key").value + " " + $("at").value`))
	require.Contains(t, text("flight"), "read k nothing")
	p.sound(page)
}
