package command

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/shard"
	"coup/internal/command/cli"
	"coup/internal/results/web"
)

// odd is a way in which one run can differ from the passing runs around it.
type odd string

const (
	bad          odd = "violation"
	inconclusive odd = "inconclusive"
	repeated     odd = "repeated" // it failed, was repeated and passed
	missing      odd = "missing"
	stuck        odd = "stuck" // it started and never finished
	damaged      odd = "damaged"
)

// many lists the commands that combine many runs into one result. Each is given four runs, of which the third is odd,
// and must show that in its exit code and its output.
var many = map[string]func(t *testing.T, is odd) (code int, text string, want int, message string){
	"merge":   mergeFour,
	"compare": compareFour,
	"runs":    listFour,
	"serve":   serveFour,
	"soak":    soakFour,
	"batch":   batchFour,
	// On real nodes. In the simulator, all runs share one process.
	"sweep": elsewhere("../campaign/series/series_test.go", "TestSweepOfRealNodes", "TestHungRunDoesNotBlockTheSweep"),
}

// single lists the commands whose result describes one run, or none.
var single = []string{"verify", "run", "replay", "bisect", "explore", "scenario", "shrink", "judge", "repl", "report",
	"logs", "check", "export", "diagram", "explain", "clean", "doctor", "faults", "systems", "bench", "mutants", "version",
	"init", "packet-agent", "host-agent", "completion", "help"}

// Catches a result that hides one odd run among passing ones, and a new command that has not been tested for this.
func TestOneOddRunAmongManyShows(t *testing.T) {
	root, _ := testApp().newRoot()
	for _, c := range root.Commands() {
		_, tried := many[c.Name()]
		require.True(t, tried != slices.Contains(single, c.Name()),
			"coup %s: give it a row in many if it makes one answer of many runs, else name it in single", c.Name())
	}
	for name, answer := range many {
		for _, is := range []odd{bad, inconclusive, repeated, missing, stuck, damaged} {
			t.Run(fmt.Sprintf("%s/%s", name, is), func(t *testing.T) {
				code, text, want, message := answer(t, is)
				require.Equal(t, want, code, text)
				require.Contains(t, text, message)
			})
		}
	}
}

// elsewhere returns the entry for a command that the named tests cover in another package.
func elsewhere(file string, tests ...string) func(*testing.T, odd) (int, string, int, string) {
	return func(t *testing.T, _ odd) (int, string, int, string) {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, test := range tests {
			require.Contains(t, string(text), "func "+test+"(")
		}
		return 0, "", 0, ""
	}
}

// runCommandLine runs a command line, and returns its exit code and all of its output.
func runCommandLine(t *testing.T, args ...string) (code int, text string) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "said"))
	require.NoError(t, err)
	defer file.Close()
	out, problems := os.Stdout, os.Stderr
	os.Stdout, os.Stderr = file, file
	defer func() { os.Stdout, os.Stderr = out, problems }()
	code = execute(args)
	reported, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	return code, string(reported)
}

func put(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}

func mergeFour(t *testing.T, is odd) (code int, text string, want int, message string) {
	results := t.TempDir()
	do := func(number int, verdict record.Verdict, ended bool) {
		r := shard.Record{Shard: shard.Shard{Number: number, Of: 4}, Command: []string{"batch"}, Began: time.Now()}
		require.NoError(t, r.Begin(results, func(string) string { return "tonight" }))
		if r.Ended = ended; ended {
			cell := batch.Result{Name: fmt.Sprint("cell ", number), Command: []string{"run"}, Verdict: verdict}
			r.Cells = &batch.Report{Verdict: verdict, Cells: []batch.Result{cell}}
		}
		require.NoError(t, r.Write(results))
	}
	want, message = 2, "shard 3/4: not run"
	for number := 1; number <= 4; number++ {
		switch {
		case number != 3 || is == missing:
			if number != 3 {
				do(number, record.Pass, true)
			}
		case is == stuck:
			do(number, "", false)
		case is == damaged:
			put(t, filepath.Join(results, shard.Dir, "batch-3-of-4.json"), `{"schema":1,`)
		case is == repeated:
			do(number, record.Violation, true)
			do(number, record.Pass, true)
			want, message = 1, "started 2 times"
		default:
			do(number, record.Verdict(is), true)
			want, message = record.Verdict(is).ExitCode(), "cell 3"
		}
	}
	code, text = runCommandLine(t, "merge", results)
	return code, text, want, message
}

// dirOf returns a results directory with four runs named night, and one named before.
func dirOf(t *testing.T, is odd) (results string) {
	results = t.TempDir()
	run := func(name string, verdict odd) {
		dir := filepath.Join(results, "runs", name)
		put(t, filepath.Join(dir, "run.json"), `{"schema":1,"environment":"sim","name":"night"}`)
		put(t, filepath.Join(dir, "verdict.json"), fmt.Sprintf(`{"schema":1,"verdict":%q,`+
			`"reasons":[{"verdict":%q,"text":"It was so."}],"stats":{"invoked":9,"gap":{"from_ns":1,"to_ns":9}}}`, verdict, verdict))
	}
	run("before/20261219T010203Z", "pass")
	for i := range 4 {
		name := fmt.Sprintf("night/20261220T01020%dZ", i+1)
		if i != 2 {
			run(name, "pass")
			continue
		}
		switch is {
		case missing:
		case stuck:
			put(t, filepath.Join(results, "runs", name, "run.json"), `{"schema":1,"environment":"sim","name":"night"}`)
		case damaged:
			put(t, filepath.Join(results, "runs", name, "run.json"), `{"sch`)
		case repeated:
			run(name, bad)
			run(name[:len(name)-1]+"Z-2", "pass")
		default:
			run(name, is)
		}
	}
	return results
}

// third returns what a listing must show for the odd run.
func third(is odd) string {
	switch is {
	case bad, repeated:
		return "violation"
	case stuck, damaged:
		return "not judged"
	}
	return string(is)
}

func compareFour(t *testing.T, is odd) (code int, text string, want int, message string) {
	results, night := dirOf(t, is), "night/*"
	want, message = 2, "B "+third(is)+" night/20261220T010203Z"
	switch is {
	case bad, repeated:
		want = 1
	case missing:
		night, want, message = "night/20261220T010201Z,night/20261220T010203Z", cli.ExitUsage, "there is no run"
	}
	code, text = runCommandLine(t, "compare", "--results", results, "before/*", night, "--fail-if", "faults in force > 9")
	return code, text, want, message
}

// listFour lists the runs. A listing checks nothing, so its exit code is 0, and it cannot know about a missing run.
func listFour(t *testing.T, is odd) (code int, text string, want int, message string) {
	code, text = runCommandLine(t, "runs", "--failed", "--results", dirOf(t, is))
	if is == missing {
		return code, text, 0, "no runs"
	}
	require.Contains(t, text, "night/20261220T010203Z")
	return code, text, 0, third(is)
}

func serveFour(t *testing.T, is odd) (code int, text string, want int, message string) {
	server, err := web.New(dirOf(t, is), "")
	require.NoError(t, err)
	r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
	r.Host = "127.0.0.1:8420"
	server.ServeHTTP(w, r)
	if is == missing {
		require.NotContains(t, w.Body.String(), "20261220T010203Z")
		return w.Code, "", http.StatusOK, ""
	}
	return w.Code, w.Body.String(), http.StatusOK, third(is)
}

// soakFour checks a soak from the record of its windows.
func soakFour(t *testing.T, is odd) (code int, text string, want int, message string) {
	dir := filepath.Join(t.TempDir(), "soak", "20261220T010203Z")
	lines := []string{`{"schema":1,"begun":{"at":"2026-12-20T01:02:03Z","window_ns":1,"info":{"schema":1,"name":"soak","options":{}}}}`}
	window := func(number int, verdict odd) {
		reasons := fmt.Sprintf(`[{"verdict":%q,"checker":"linearizability","text":"It was so."}]`, verdict)
		if verdict == "pass" {
			reasons = "[]"
		}
		lines = append(lines, fmt.Sprintf(`{"schema":1,"window":{"number":%d,"took_ns":60000000000,"verdict":%q,"ok":9,`+
			`"report":{"verdict":%q,"reasons":%s,"stats":{"ok":9}},"since_ns":%d}}`, number, verdict, verdict, reasons, number*60e9))
	}
	want, message = 2, "has lost windows before window"
	for number := 1; number <= 4; number++ {
		switch {
		case number != 3:
			window(number, "pass")
		case is == missing:
		case is == repeated:
			window(number, "pass")
			window(number, "pass")
		case is == damaged:
			lines = append(lines, `{"schema":1,"window":{"num`)
			want, message = cli.ExitHarness, "line 4"
		case is == stuck:
			window(number, "pass")
		default:
			window(number, is)
			want, message = record.Verdict(is).ExitCode(), "Window 3: It was so."
		}
	}
	if is == stuck {
		message = "was cut short"
	} else {
		lines = append(lines, `{"schema":1,"ended":{"verdict":"pass","took_ns":240000000000,"windows":4}}`)
	}
	put(t, filepath.Join(dir, "windows.jsonl"), strings.Join(lines, "\n")+"\n")
	code, text = runCommandLine(t, "check", dir)
	if is != damaged {
		junit, err := os.ReadFile(filepath.Join(dir, "junit.xml"))
		require.NoError(t, err)
		require.NotContains(t, string(junit), `failures="0" errors="0"`, "CI systems see it, too")
	}
	return code, text, want, message
}

// batchFour runs four cells with a fake coup binary.
func batchFour(t *testing.T, is odd) (code int, text string, want int, message string) {
	if is == stuck {
		code, text, want, message = elsewhere("../campaign/batch/batch_test.go", "TestACellThatNeverEndsProvesNothing")(t, is)
		return code, text, want, message
	}
	dir := t.TempDir()
	odds := map[odd]string{
		bad: `echo '{"verdict":"violation","reasons":["It was so."]}'; exit 1`, missing: `exit 0`, damaged: `echo '{"verd'; exit 0`,
		inconclusive: `echo '{"verdict":"inconclusive","reasons":["It was so."]}'; exit 2`,
		repeated:     `[ -e ` + dir + `/again ] || { touch ` + dir + `/again; echo '{"verdict":"violation"}'; exit 1; }`,
	}
	put(t, filepath.Join(dir, "coup"), "#!/bin/sh\ncase \"$*\" in *--first=3*) "+odds[is]+";; esac\necho '{\"verdict\":\"pass\"}'\n")
	require.NoError(t, os.Chmod(filepath.Join(dir, "coup"), 0o755))
	firsts := "[1, 2, 3, 4]"
	if is == repeated {
		firsts = "[1, 2, 3, 3, 4]"
	}
	put(t, filepath.Join(dir, "night.toml"), fmt.Sprintf("budget = '1h'\n[[cells]]\ncommand = 'sweep'\nprogram = '%s/coup'\nfirst = %s\n",
		dir, firsts))
	want = map[odd]int{bad: 1, repeated: 1, inconclusive: 2}[is]
	if want == 0 {
		want = cli.ExitHarness
	}
	code, text = runCommandLine(t, "batch", "--profile", filepath.Join(dir, "night.toml"), "--results", filepath.Join(dir, "results"))
	return code, text, want, "first=3:"
}
