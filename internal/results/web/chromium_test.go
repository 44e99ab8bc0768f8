//go:build browser

package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/history"
	"coup/internal/docgen"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// chromium starts a browser that can reach only this machine.
func chromium(t *testing.T) context.Context {
	t.Helper()
	program := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			program = path
			break
		}
	}
	if program == "" {
		t.Skip("no Chromium: install Debian's package chromium")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(program), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.StartTimeout(2*time.Minute),
		chromedp.UserDataDir(t.TempDir()),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("no-pings", true),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"),
	)
	allocated, end := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), options...)
	t.Cleanup(end)
	ctx, end := chromedp.NewContext(allocated)
	t.Cleanup(func() { _ = chromedp.Cancel(ctx); end() })
	require.NoError(t, chromedp.Do(ctx))
	return ctx
}

// A view is a window width and a color scheme.
type view struct {
	width int64
	dark  bool
}

var views = []view{{1400, false}, {1400, true}, {390, false}, {390, true}}

func (v view) String() string {
	return fmt.Sprintf("%d-%s", v.width, map[bool]string{false: "light", true: "dark"}[v.dark])
}

// A tab is one browser page, with the errors that it logged and the requests that it made.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu    sync.Mutex
	wrong []string
	asked []string
}

// open opens an address in a new tab, and waits until it has loaded.
func open(t *testing.T, browser context.Context, v view, address string) *tab {
	t.Helper()
	ctx, end := chromedp.NewContext(browser)
	t.Cleanup(end)
	p := &tab{t: t, ctx: ctx}
	require.NoError(t, chromedp.Listen(ctx, p.listen))
	scheme := map[bool]string{false: "light", true: "dark"}[v.dark]
	size := []chromedp.EmulateViewportOption{}
	if v.width < 600 {
		size = append(size, chromedp.EmulateScale(2), chromedp.EmulateMobile, chromedp.EmulateTouch)
	}
	p.do(
		func(ctx context.Context, _ *chromedp.Target) (none chromedp.Void, err error) {
			_, err = chromedp.Call(ctx, network.Enable, network.EnableParams{})
			return none, err
		},
		func(ctx context.Context, _ *chromedp.Target) (none chromedp.Void, err error) {
			_, err = chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
				Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
			})
			return none, err
		},
		chromedp.EmulateViewport(v.width, map[bool]int64{true: 844, false: 1000}[v.width < 600], size...),
		chromedp.Navigate(address),
	)
	return p
}

func (p *tab) listen(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning {
			p.wrong = append(p.wrong, fmt.Sprintf("console: %v", e.Args))
		}
	case *runtime.EventExceptionThrown:
		p.wrong = append(p.wrong, fmt.Sprintf("exception: %s %v", e.ExceptionDetails.Text,
			e.ExceptionDetails.Exception.Description))
	case *network.EventRequestWillBeSent:
		p.asked = append(p.asked, e.Request.URL)
	}
}

func (p *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, end := context.WithTimeout(p.ctx, 2*time.Minute)
	defer end()
	require.NoError(p.t, chromedp.Do(ctx, steps...))
}

// run evaluates an expression in the page, and returns its value.
func run[T any](p *tab, script string) T {
	p.t.Helper()
	ctx, end := context.WithTimeout(p.ctx, 2*time.Minute)
	defer end()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
	require.NoError(p.t, err, script)
	return value
}

// picture saves a screenshot of the tab if COUP_PICTURES names a directory.
func (p *tab) picture(name string, whole bool) {
	p.t.Helper()
	directory := os.Getenv("COUP_PICTURES")
	if directory == "" {
		return
	}
	take := chromedp.CaptureScreenshot()
	if whole {
		take = chromedp.FullScreenshot(100)
	}
	taken, err := chromedp.Run(p.ctx, take)
	require.NoError(p.t, err)
	require.NoError(p.t, os.MkdirAll(directory, 0o755))
	require.NoError(p.t, os.WriteFile(filepath.Join(directory, name+".png"), taken, 0o644))
}

// sound fails the test if the page logged an error, contacted another server, or is wider than the window.
func (p *tab) sound(server string) {
	p.t.Helper()
	wide := run[int](p, `document.documentElement.scrollWidth - document.documentElement.clientWidth`)
	p.mu.Lock()
	defer p.mu.Unlock()
	require.Empty(p.t, p.wrong)
	require.NotEmpty(p.t, p.asked)
	for _, asked := range p.asked {
		require.True(p.t, strings.HasPrefix(asked, server) || strings.HasPrefix(asked, "data:") ||
			strings.HasPrefix(asked, "blob:"), asked)
	}
	require.LessOrEqual(p.t, wide, 0, "the page is wider than the window")
}

// everything is an expression for the visible interactive elements of a page.
const everything = `[...document.querySelectorAll("a[href],button,input,select,summary,[data-reason]")].filter(e => e.checkVisibility() && !e.disabled && !e.closest("[aria-hidden]"))`

// reachable fails the test if the Tab key does not reach every interactive element.
func (p *tab) reachable() {
	p.t.Helper()
	all := run[int](p, everything+`.length`)
	require.Positive(p.t, all)
	run[int](p, `(window.came = new Set(), document.activeElement.blur(), addEventListener("focusin", e => came.add(e.target)), 0)`)
	for range all + 10 { // scrollable areas are additional tab stops
		p.do(chromedp.KeyEvent(kb.Tab))
	}
	require.Empty(p.t, run[[]string](p, everything+`.filter(e => !came.has(e)).map(e => e.outerHTML.slice(0, 200))`))
}

// runRecord records a run with the given number of operations in a results directory. If stale is set, some reads
// return values that were replaced long before.
func runRecord(t *testing.T, results string, operations int, stale bool) string {
	t.Helper()
	const keys, clients, took = 50, 20, 5
	ms := func(n int) time.Duration { return time.Duration(n) * time.Millisecond }
	began := time.Now().Add(-time.Hour)
	info := rundir.Info{
		Name: "run", Seed: 42, Command: []string{"coup", "run"}, Environment: "netns", Started: began, Clock: began,
		Plan:    []record.Plan{{Fault: "kill-leader", Count: 4, KeepsQuorum: true}},
		Options: json.RawMessage(`{"system":"raftnode","nodes":3,"faults":["kill-leader"]}`),
	}
	run, err := rundir.Create(filepath.Join(results, "runs"), info)
	require.NoError(t, err)
	end := 1000 + operations + took
	killed := func(i int) (at int, leader string) { return end * (i + 1) / 6, fmt.Sprint("n", i%3+1) }
	node := func(i int) string { // returns a live node
		name := fmt.Sprint("n", i%3+1)
		for fault := range 4 {
			if at, leader := killed(fault); leader == name && 1000+i+took >= at && 1000+i <= at+end/12+50 {
				return fmt.Sprint("n", (i+1)%3+1)
			}
		}
		return name
	}
	var held [keys]int64
	var answers []history.Event
	for i := range operations + took {
		if i >= took {
			require.NoError(t, run.History(&answers[i-took]))
		}
		if i >= operations {
			continue
		}
		key := i % keys
		e := history.Event{Time: ms(1000 + i), Process: i % clients, Type: history.Invoke, F: history.Read,
			Key: fmt.Sprint("k", key), Node: node(i)}
		final := i >= operations-keys
		switch i / keys % 3 {
		case 0:
			if !final {
				held[key]++
				e.F, e.Value = history.Write, history.Int(held[key])
			}
		case 1:
			if !final {
				held[key]++
				e.F, e.Value = history.CAS, history.Pair{held[key] - 1, held[key]}
			}
		}
		require.NoError(t, run.History(&e))
		e.Time, e.Type = ms(1000+i+took), history.OK
		if e.F == history.Read {
			e.Value = history.Int(held[key])
			if stale && key < 12 && i/keys == operations/keys/2/3*3+2 {
				e.Value = history.Int(held[key] - 3)
			}
		}
		answers = append(answers, e)
	}
	for i := range 4 {
		at, leader := killed(i)
		fault := nemesis.Event{ID: i + 1, Fault: "kill-leader", Phase: nemesis.Install, Start: ms(at), End: ms(at + 50)}
		fault.Result, fault.Targets = nemesis.ResultInstalled, []string{leader}
		fault.Processes = map[string]cluster.ProcessState{leader: {State: "dead"}}
		require.NoError(t, run.Fault(fault))
		fault.Phase, fault.Start, fault.End, fault.Result = nemesis.Heal, ms(at+end/12),
			ms(at+end/12+50), nemesis.ResultHealed
		fault.Processes = map[string]cluster.ProcessState{leader: {State: "running", PID: 7 + i}}
		require.NoError(t, run.Fault(fault))
		require.NoError(t, run.Observation(record.Observation{Asked: ms(at + 200), Time: ms(at + 201),
			Node: fmt.Sprint("n", (i+1)%3+1), Role: "leader", Term: uint64(i + 2)}))
	}
	log := filepath.Join(run.Dir(), "nodes", "n1", "node.log")
	require.NoError(t, os.MkdirAll(filepath.Dir(log), 0o755))
	require.NoError(t, os.WriteFile(log, []byte(began.Add(ms(end/2)).Format(time.RFC3339Nano)+" a line of the log\n"),
		0o644))
	ended := began.Add(ms(end))
	info.Ended, info.Timeline = &ended, record.Timeline{Load: ms(1000), Quiet: ms(end - keys - took - 1),
		Final: ms(end - keys - took), End: ms(end)}
	require.NoError(t, run.Flush())
	require.NoError(t, run.Close())
	_, err = run.Seal(info)
	require.NoError(t, err)
	checked, err := report.Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, map[bool]record.Verdict{true: record.Violation, false: record.Pass}[stale],
		checked.Verdict, "%v", checked.Reasons)
	name, err := filepath.Rel(filepath.Join(results, "runs"), run.Dir())
	require.NoError(t, err)
	return filepath.ToSlash(name)
}

// lengthy adds a run with the longest possible figures and names.
func lengthy(t *testing.T, results string) {
	t.Helper()
	dir := filepath.Join(results, "runs", "nightly", "20261221T154803Z-12")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, rundir.WriteJSON(filepath.Join(dir, "run.json"), map[string]any{
		"schema": 1, "environment": "docker", "seed": uint64(1<<64 - 1),
		"versions": map[string]string{"hashicorp": "v1.7.3"},
		"options":  map[string]any{"system": "hashicorp", "nodes": 5, "faults": nemesis.Names(catalogue.Every())},
	}))
	require.NoError(t, rundir.WriteJSON(filepath.Join(dir, "verdict.json"), map[string]any{
		"schema": 1, "verdict": record.Inconclusive, "took_ns": 72 * time.Hour,
		"stats":    map[string]any{"invoked": 123456789},
		"recovery": []map[string]any{{"fault": "all", "count": 3, "median_ns": 1234 * time.Millisecond}},
		"reasons": []map[string]any{{"verdict": record.Inconclusive,
			"text": strings.Repeat("Too little was proven. ", 9)}},
	}))
}

// serve serves a results directory, and returns its URL.
func serve(t *testing.T, results string) string {
	t.Helper()
	handler, err := New(results, "")
	require.NoError(t, err)
	server := httptest.NewServer(handler)
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return server.URL
}

// writeFigures writes figures to the page named by COUP_PAGE, which make bench sets.
func writeFigures(t *testing.T, name, text string) {
	t.Helper()
	page := os.Getenv("COUP_PAGE")
	if page == "" {
		return
	}
	machine, err := docgen.Machine(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, docgen.Write(page, "Performance", name, "Generated by `make bench`.",
		text+" "+machine+".\n"))
}

// firstPaint waits for the time of the first paint, which a page may report only after it has loaded.
const firstPaint = `new Promise(painted => {
	new PerformanceObserver(list => painted(list.getEntries()[0].startTime)).observe({type: "paint", buffered: true});
	setTimeout(() => painted(-1), 60000);
})`

// The test opens every page for runs with 100,000 operations, in light and dark mode, at desktop and phone widths.
// Catches an error that only a browser sees, a request to another server, horizontal scrolling, and a control that only
// a mouse can reach.
func TestPagesInChromium(t *testing.T) {
	browser, results := chromium(t), t.TempDir()
	const operations = 100_000
	passed, failed := runRecord(t, results, operations, false), runRecord(t, results, operations, true)
	lengthy(t, results)
	require.NoError(t, WriteIndex(results))
	server := serve(t, results)
	drawn, err := filepath.Glob(filepath.Join(results, "runs", failed, "linearizability", "*.html"))
	require.NoError(t, err)
	require.NotEmpty(t, drawn)
	slowest := 0.0
	for name, address := range map[string]string{
		"runs": server, "compare": server + "/compare?a=" + passed + "&b=" + failed,
		"index":  "file://" + results + "/index.html",
		"passed": server + "/runs/" + passed + "/report.html", "failed": server + "/runs/" + failed + "/report.html",
		"key": server + "/runs/" + failed + "/linearizability/" + filepath.Base(drawn[0]),
	} {
		for _, v := range views {
			t.Run(name+"-"+v.String(), func(t *testing.T) {
				p := open(t, browser, v, address)
				p.picture(name+"-"+v.String(), false)
				painted := run[float64](p, firstPaint)
				require.Positive(t, painted, "it was never painted")
				t.Logf("first paint after %.0f ms", painted)
				slowest = max(slowest, painted)
				if name == "key" { // Porcupine renders this page, with its own scrolling
					require.Empty(t, p.wrong)
					require.Regexp(t, `^process \d+$`, run[string](p, `document.querySelector("#canvas svg text").textContent`))
					return
				}
				p.sound(map[bool]string{true: server, false: "file://" + results}[strings.HasPrefix(address, server)])
				if v == views[0] {
					p.reachable()
					require.Zero(t, run[int](p,
						`[...document.querySelectorAll(".wide")].filter(e => e.scrollWidth > e.clientWidth).length`), "a table is cut off")
				}
			})
		}
	}
	writeFigures(t, "first paint",
		fmt.Sprintf("For a run of 100,000 operations, the slowest page first paints after %.0f ms.", slowest))
}

// Catches a timeline that cannot be zoomed with the keyboard, shows no operations when zoomed in, or cannot be linked
// to.
func TestTheTimelineInChromium(t *testing.T) {
	browser, results := chromium(t), t.TempDir()
	server := serve(t, results)
	page := server + "/runs/" + runRecord(t, results, 100_000, true) + "/report.html"
	p := open(t, browser, views[0], page)
	// Wait until the operations have loaded.
	run[int](p, `(async () => { while (document.getElementById("key").hidden) await new Promise(requestAnimationFrame); return 0 })()`)
	p.do(chromedp.Focus(chromedp.ID("timeline")), chromedp.KeyEvent("0")) // it opens zoomed in on the failure
	slowest := 0.0
	for range 12 {
		took := run[float64](p, `(async () => {
			const begun = performance.now();
			document.getElementById("timeline").dispatchEvent(new KeyboardEvent("keydown", {key: "+", bubbles: true, cancelable: true}));
			document.body.offsetHeight;
			return performance.now() - begun;
		})()`)
		t.Logf("a zoom step took %.1f ms", took)
		slowest = max(slowest, took)
	}
	writeFigures(t, "zoom steps", fmt.Sprintf("In a timeline of 100,000 operations, the slowest of 12 zoom steps takes %.0f ms.",
		slowest))
	require.True(t, run[bool](p, `!document.getElementById("near").hidden`), "each operation is drawn")
	require.GreaterOrEqual(t, run[int](p, `(() => {
		const {left, right} = document.getElementById("timeline").getBoundingClientRect();
		return new Set([...document.querySelectorAll("svg:not(.names) #axis text")].filter(e => {
			const at = e.getBoundingClientRect();
			return at.left < right && at.right > left;
		}).map(e => e.textContent)).size;
	})()`), 4, "times in view")
	require.Regexp(t, `^\d+ operations of \d+ client processes`,
		run[string](p, `document.querySelector("#near output").textContent`))
	p.picture("near", false)

	// Navigate from a red mark to its violation, and from there to its time.
	p.do(chromedp.KeyEvent("0"), chromedp.Focus(chromedp.CSS(`[data-reason="reason-3"]`)), chromedp.KeyEvent(kb.Enter))
	require.Equal(t, "#reason-3", run[string](p, `location.hash`))
	require.True(t, run[bool](p, `document.getElementById("reason-3").checkVisibility()`), "it was folded")
	p.do(chromedp.Click(chromedp.CSS(`#reason-3 .look`)))
	require.True(t,
		run[bool](p,
			`(async () => { while (document.getElementById("near").hidden) await new Promise(requestAnimationFrame); return true })()`))
	p.sound(server)

	linked := open(t, browser, views[2], page+"#t=51-51.2")
	require.True(t,
		run[bool](linked,
			`(async () => { while (document.getElementById("near").hidden) await new Promise(requestAnimationFrame); return true })()`))
	linked.picture("near-phone", false)
	linked.sound(server)
}

// Catches a page that does not update during its run, and one that stays live after the run has ended.
func TestALiveRunInChromium(t *testing.T) {
	browser, results := chromium(t), t.TempDir()
	server := serve(t, results)
	for _, v := range views {
		info := rundir.Info{Name: "verify", Started: time.Now(), Environment: "netns",
			Options: json.RawMessage(`{"nodes":3,"faults":["split"]}`)}
		under, err := rundir.Create(filepath.Join(results, "runs"), info)
		require.NoError(t, err)
		require.NoError(t, under.Observation(record.Observation{Time: time.Second, Node: "n2", Role: "leader", Term: 4}))
		require.NoError(t, under.Flush())
		stands := func(second int) {
			require.NoError(t, rundir.WriteJSON(filepath.Join(under.Dir(), rundir.FileLive), map[string]any{
				"now_ns": second * 1e9, "rate": 100 * second, "p99_ns": 3e6, "leader": "n2", "term": 4,
				"judged_ns": (second - 1) * 1e9, "fault": "split",
			}))
		}
		stands(1)
		name, err := filepath.Rel(filepath.Join(results, "runs"), under.Dir())
		require.NoError(t, err)
		p := open(t, browser, v, server+"/live/"+filepath.ToSlash(name))
		for second := 1; second < 5; second++ {
			stands(second)
			run[int](p, fmt.Sprintf(
				`(async () => { while (document.getElementById("rate").textContent != "%d") await new Promise(r => setTimeout(r, 20)); return 0 })()`,
				100*second))
		}
		require.Equal(t, "n2, term 4", run[string](p, `document.getElementById("leader").textContent`))
		p.await(`$("reach")?.textContent.includes("leads term 4")`)
		if v == views[0] {
			require.NoError(t, nodelog.Append(filepath.Join(under.Dir(), "nodes/n2"), "node.log", 1, "a new line\n"))
			p.await(`$("logs").textContent.includes("a new line")`)
		}
		p.picture("live-"+v.String(), false)
		p.sound(server)
		require.NoError(t, os.WriteFile(report.Page(under.Dir()), []byte(`<!DOCTYPE html><p id="ended">the report`), 0o644))
		require.NoError(t, under.Close())
		p.do(chromedp.WaitReady(chromedp.ID("ended")))
	}
}

func TestLookInChromium(t *testing.T) {
	if os.Getenv("COUP_LOOK") == "" {
		t.Skip("shows pages to people")
	}
	browser := chromium(t)
	for _, pair := range strings.Fields(os.Getenv("COUP_LOOK")) {
		name, address, _ := strings.Cut(pair, "=")
		for _, v := range views {
			open(t, browser, v, address).picture(name+"-"+v.String(), false)
		}
	}
}
