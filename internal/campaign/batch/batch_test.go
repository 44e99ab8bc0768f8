package batch

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
	"coup/internal/spec"
)

// Catches a built-in profile that cannot be read, or whose cells get no time.
func TestProfiles(t *testing.T) {
	require.Equal(t, []string{"campaign", "nightly", "pr", "soak"}, Names())
	for _, name := range Names() {
		text, err := Text(name)
		require.NoError(t, err)
		p, err := Read(name, text)
		require.NoError(t, err)
		require.NoError(t, p.Fits())
		if name == "nightly" {
			require.GreaterOrEqual(t, len(p.Cells), 12)
			p.Budget = 30 * time.Minute
			require.NoError(t, p.Fits())
			p.Budget = 5 * time.Minute
			require.ErrorContains(t, p.Fits(), "too short")
		}
		if name == "soak" {
			require.Greater(t, p.slot(p.Cells, p.Budget), 70*time.Hour, "a soak of three days lasts for three days")
			p.Budget, p.Cells[0].Least = time.Minute, time.Minute
			require.ErrorContains(t, p.Fits(), "1m0s is too short for 1 cell: use 3m0s")
		}
	}
}

// Catches a mistake in a profile that shows only in the middle of a batch, and a list whose cells do not match its
// values.
func TestRead(t *testing.T) {
	p, err := Read("mine",
		[]byte("budget = '1h'\n[[cells]]\ncommand = 'run'\nnodes = [3, 5]\nfaults = ['split', 'stop']\n"))
	require.NoError(t, err)
	require.Len(t, p.Cells, 4)
	require.Equal(t, []string{"run", "--faults=stop", "--nodes=3"}, p.Cells[2].Command)
	for text, message := range map[string]string{
		"":                                    "budget",
		"budget = 'soon'":                     "such as 5h",
		"budget = '1h'":                       "no [[cells]]",
		"budget = '1h'\ndisc = '2GB'":         "line 2: there is no key disc",
		"budget = '1h'\ndisk = '2 apples'":    "2GB",
		"budget = '1h'\n[[cells]]\nnodes = 3": "use run, sweep or soak",
		"budget = '1h'\n[[cells]]\ncommand = 'run'\nduration = '2m'":                     "omit it",
		"budget = '1h'\n[[cells]]\ncommand = 'run'\ndry-run = true":                      "must have a verdict",
		"budget = '1h'\n[[cells]]\ncommand = 'run'\nnodes = []":                          "no value",
		"budget = '1h'\n[[cells":                                                         "line 2",
		"budget = '1h'\n[[cells]]\ncommand = 'run'\nexpect = 'violation'":                "expect and link must be set together",
		"budget = '1h'\n[[cells]]\ncommand = 'run'\nexpect = 'pass'\nlink = 'https://x'": "use violation or unavailable",
		"budget = '1h'\n[[cells]]\ncommand = 'run'\nprepare = 'make'":                    "prepare",
		"budget = '1h'\n[[cells]]\ncommand = 'run'\ncheckers = ['processes']":            "must be set together",
	} {
		_, err := Read("mine", []byte(text))
		require.ErrorContains(t, err, message, text)
	}
}

// Catches a profile that is misread because an editor on Windows saved it.
func TestAProfileInAnotherEncoding(t *testing.T) {
	file := filepath.Join(t.TempDir(), "mine.toml")
	text := []byte{0xff, 0xfe}
	for _, r := range "budget = '1h'\r\n[[cells]]\r\ncommand = 'run'\r\n" {
		text = append(text, byte(r), 0)
	}
	require.NoError(t, os.WriteFile(file, text, 0o644))
	read, err := Text(file)
	require.NoError(t, err)
	p, err := Read(file, read)
	require.NoError(t, err)
	require.Len(t, p.Cells, 1)
}

// Catches text from a tested system that becomes markup, or a row of the table.
func TestTextStaysTextInMarkdown(t *testing.T) {
	dir := t.TempDir()
	hostile := "k is <img src=//x> ![a](//x)\n# | b"
	r := Report{Profile: hostile, Cells: []Result{{Name: hostile, Command: []string{"run"},
		Verdict: record.Violation, Reasons: []string{hostile}}}}
	require.NoError(t, r.Write(dir))
	page, err := os.ReadFile(filepath.Join(dir, "summary.md"))
	require.NoError(t, err)
	for _, markup := range []string{"<img", "![a]", "\n# | b"} {
		require.NotContains(t, string(page), markup)
	}
	require.Contains(t, string(page), "&lt;img")
}

// standIn returns a fake coup binary. It prints a sweep's summary and exits with the given code, or writes a minimized
// scenario.
func standIn(t *testing.T, verdict record.Verdict, code int) string {
	program := filepath.Join(t.TempDir(), "coup")
	text := fmt.Sprintf(`#!/bin/sh
if [ "$1" = shrink ]; then for last in "$@"; do :; done; echo "one line" > "${last#--output=}"; exit; fi
if [ %[1]s = pass ]; then echo '{"verdict":"pass"}'; exit %[2]d; fi
echo '{"verdict":"%[1]s","reasons":["seed 7: it broke"],"runs":3,"failures":[{"seed":8,"check":"L1","verdict":"unavailable"},{"seed":7,"verdict":"%[1]s"}]}'
exit %[2]d
`, verdict, code)
	require.NoError(t, os.WriteFile(program, []byte(text), 0o755))
	return program
}

// Catches a nightly batch that always fails on a known violation, and one that passes despite a new one.
func TestAnExpectedFailureDoesNotFailTheBatch(t *testing.T) {
	mark := filepath.Join(t.TempDir(), "prepared")
	known := Known{Expect: record.Violation, Link: "https://example.org/7", Prepare: []string{"sh", "-c", "echo x >> " + mark}}
	night := func(verdict record.Verdict, code int) Report {
		cell := Cell{Name: "a", Command: []string{"sweep"}, Program: standIn(t, verdict, code), Known: known}
		b := Batch{Name: "mine", Budget: time.Hour, Disk: 1e9, Cells: []Cell{cell, cell}, Dir: t.TempDir(),
			OnResult: func(Result) {}}
		return b.Run(t.Context(), t.Context())
	}
	r := night(record.Violation, record.Violation.ExitCode())
	require.Equal(t, record.Pass, r.Verdict)
	require.Empty(t, r.Broken())
	require.Empty(t, r.Cells[0].Failed, "the next night does not begin with it")
	require.Contains(t, r.Rows()[1][3], "known: https://example.org/7")
	require.Contains(t, r.Line(), "2 of 2 cells passed, counting 2 with only known failures")
	prepared, err := os.ReadFile(mark)
	require.NoError(t, err)
	require.Equal(t, "x\n", string(prepared), "once for both")

	r = night(record.Pass, 0)
	require.Equal(t, record.Pass, r.Verdict)
	require.Contains(t, r.Rows()[1][3], "not reproduced")
	r = night(record.Unavailable, record.Unavailable.ExitCode())
	require.Equal(t, record.Unavailable, r.Verdict)
	require.Len(t, r.Broken(), 2)

	crash := Result{Known: known, Verdict: record.Violation, SeenBy: []string{"linearizability", "processes"}}
	require.True(t, crash.AsExpected())
	crash.Checkers = []string{"linearizability"}
	require.False(t, crash.AsExpected(), "a crash was not known")
	require.Contains(t, crash.known(), "processes reported it, and checkers lists only linearizability")

	known.Prepare = []string{"sh", "-c", "echo no compiler; exit 1"}
	r = night(record.Pass, 0)
	require.Equal(t, record.Harness, r.Verdict)
	require.Contains(t, r.Cells[0].Reasons[0], "exit status 1: no compiler")
}

// Catches a new failure that the page lists among the known ones.
func TestThePageTellsNewsFromWhatIsKnown(t *testing.T) {
	cell := func(name string, verdict record.Verdict, k Known) Result {
		return Result{Name: name, Known: k, Verdict: verdict, Reasons: []string{"seen"}}
	}
	loss := Known{Expect: record.Violation, Link: "manual"}
	r := Report{Cells: []Result{cell("sound", record.Pass, Known{}), cell("loses", record.Violation, loss),
		cell("hangs", record.Unavailable, loss), cell("slow", record.Inconclusive, Known{}),
		cell("crashes", record.Violation, Known{Expect: record.Violation, Link: "issue", Bug: true})}}
	shown := map[string][][]string{}
	for _, table := range r.news() {
		shown[table.Name] = table.Rows[1:]
	}
	require.Equal(t, map[string][][]string{"New": {{"hangs", "seen"}}, "Published bugs": {{"crashes", "seen", "issue"}},
		"Documented by the maintainers": {{"loses", "seen", "manual"}}}, shown)
}

// Catches a cell that does not run for its stated duration, and other cells that take its time.
func TestACellSaysHowLongItLasts(t *testing.T) {
	p, err := Read("mine", []byte("budget = '100m'\n[[cells]]\ncommand = 'run'\nnodes = [3, 5]\n"+
		"[[cells]]\ncommand = 'run'\nlasts = '10m'"))
	require.NoError(t, err)
	require.NoError(t, p.Fits())
	require.Equal(t, 35*time.Minute, p.slot(p.Cells, p.Budget))
	require.Equal(t, []string{"run", "--duration=10m0s"}, p.Cells[2].arguments(p.slot(p.Cells[2:], time.Hour)))
	p.Budget = 15 * time.Minute
	require.ErrorContains(t, p.Fits(), "too short")
}

// Catches a cell that runs twice or never because the batch was killed, and a batch that passes on the cells that it
// ran earlier.
func TestAKilledBatchGoesOn(t *testing.T) {
	program := standIn(t, record.Pass, 0)
	cell := func(name string) Cell {
		return Cell{Name: name, Command: []string{"sweep", "--workload=" + name}, Program: program}
	}
	b := Batch{Name: "mine", Budget: time.Hour, Disk: 1e9,
		Cells: []Cell{cell("a"), cell("b"), cell("c")}, Dir: t.TempDir()}
	_, err := Interrupted(b.Dir)
	require.Error(t, err)
	killed := b
	killed.OnResult = func(r Result) {
		if r.Name == "b" {
			panic("killed")
		}
	}
	require.Panics(t, func() { killed.Run(t.Context(), t.Context()) })
	checked, err := rundir.LoadVerdict(b.Dir)
	require.NoError(t, err)
	require.Equal(t, record.Inconclusive, checked.Verdict)
	before, err := Interrupted(b.Dir)
	require.NoError(t, err)
	b.Resume(before)
	b.OnResult = func(r Result) { require.Equal(t, "c", r.Name) }
	r := b.Run(t.Context(), t.Context())
	require.Equal(t, record.Pass, r.Verdict)
	require.Len(t, r.Cells, 3)
	require.NoError(t, r.Write(b.Dir))
	_, err = Interrupted(b.Dir)
	require.ErrorContains(t, err, "all of its cells are done")
}

// Catches a cell that blocks all others, or passes although it never finished. It also catches a cell that counts as
// done because an identical cell was.
func TestACellThatNeverEndsProvesNothing(t *testing.T) {
	program := filepath.Join(t.TempDir(), "coup")
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\nwhile :; do sleep 0.01; done\n"), 0o755))
	b, r := Batch{Dir: t.TempDir()}, Result{Name: "run", Command: []string{"run"}, Program: program, Dir: "a"}
	b.do(t.Context(), t.Context(), time.Now(), &r, 10*time.Millisecond, 12*time.Millisecond)
	require.Equal(t, record.Inconclusive, r.Verdict)
	require.Contains(t, r.Reasons[0], "produced no verdict within")

	b.Cells = []Cell{r.Cell, r.Cell}
	b.Resume(Report{Cells: []Result{{Cell: r.Cell, Verdict: record.Pass}}})
	require.Len(t, b.Cells, 1)
}

// Catches a soak whose windows are lost when its batch is killed or interrupted, and a verdict that is lost because the
// batch never received it.
func TestASoakGoesOnWithItsBatch(t *testing.T) {
	const soak = `#!/bin/sh
for last; do :; done
dir=${last#--results=}/runs/soak/20260102T030405Z
case "$*" in
"soak --resume=$dir --json"*) echo '{"verdict":"pass","took_ns":7200000000000}' ;;
"check $dir --json"*) echo '{"verdict":"unavailable"}'; exit 3 ;;
soak*)
  trap 'echo "{\"verdict\":\"inconclusive\"}"; exit 2' TERM
  mkdir -p $dir && ln -s soak/20260102T030405Z $dir/../../latest && echo '{"schema":1,"begun":{"window_ns":1,"info":{"options":{}}}}' >$dir/windows.jsonl
  while :; do sleep 0.01; done ;;
esac
`
	program := filepath.Join(t.TempDir(), "coup")
	require.NoError(t, os.WriteFile(program, []byte(soak), 0o755))
	for name, want := range map[string]record.Verdict{"killed": record.Pass, "interrupted": record.Pass,
		"ended": record.Unavailable} {
		t.Run(name, func(t *testing.T) {
			cells := []Cell{{Name: "soak", Command: []string{"soak"}, Program: program}}
			b := Batch{Name: "soak", Budget: time.Hour, Disk: 1e9, Cells: cells,
				Dir: t.TempDir(), OnResult: func(Result) {}}
			var rec []string
			stopCtx, stop := context.WithCancel(t.Context())
			killed := make(chan Report, 1)
			go func() {
				defer stop()
				for len(rec) == 0 && t.Context().Err() == nil {
					rec, _ = filepath.Glob(filepath.Join(b.Dir, "cells", "*", "runs", "soak", "*", rundir.FileWindows))
				}
				r, _ := Interrupted(b.Dir)
				killed <- r
			}()
			before := b.Run(stopCtx, t.Context())
			require.Equal(t, record.Inconclusive, before.Verdict)
			if found := <-killed; name == "killed" {
				before = found
			}
			if name == "ended" {
				ended := `{"schema":1,"begun":{"window_ns":1,"info":{"options":{}}}}` + "\n" +
					`{"schema":1,"ended":{"verdict":"unavailable"}}` + "\n"
				require.NoError(t, os.WriteFile(rec[0], []byte(ended), 0o644))
			}
			b.Resume(before)
			r := b.Run(t.Context(), t.Context())
			require.Equal(t, want, r.Verdict, "%+v", r.Cells)
			require.Len(t, r.Cells, 1)
			require.Nil(t, r.Begun)
			if want == record.Pass {
				require.Equal(t, 2*time.Hour, r.Cells[0].Took)
			}
		})
	}
}

// Catches a soak failure that is not minimized, or that the next nightly batch forgets.
func TestASoaksFailureIsMadeSmallAndRemembered(t *testing.T) {
	p := &project{t: t, dir: t.TempDir()}
	window := p.respond("run", "old", false, gap)
	soak := `#!/bin/sh
for last; do :; done
case "$*" in
soak*) runs=${last#--results=}/runs
  mkdir -p $runs/soak/1 && ln -s soak/1 $runs/latest && cp -r ` + window + ` $runs/soak/1/second
  echo '{"verdict":"violation","seed":5,"took_ns":90000000000,"windows":[{"verdict":"violation","dir":"second"}],
    "distinct_failures":[{"signature":"` + gap.Signature + `","in":"second"}]}'
  exit 1 ;;
bisect*) [ -e $2/run.json ] && echo '{"reproduced":true,"faults":[{"text":"one fault"}]}' ;;
esac
`
	program := filepath.Join(t.TempDir(), "coup")
	require.NoError(t, os.WriteFile(program, []byte(soak), 0o755))
	cells := []Cell{{Name: "soak", Command: []string{"soak", "--nodes=3"}, Program: program}}
	b := Batch{Name: "soak", Budget: time.Hour, Disk: 1e9, Cells: cells,
		Dir: t.TempDir(), Results: t.TempDir(), OnResult: func(Result) {}}
	r := b.Run(t.Context(), t.Context())
	require.Contains(t, r.Cells[0].Minimized, "one fault")
	require.Len(t, r.Cells[0].Failed, 1)
	require.Equal(t, []string{"soak", "--nodes=3", "--seed=5", "--duration=3m0s"}, r.Cells[0].Failed[0].Command)

	b.Cells[0].Command = []string{"soak", "--window=10m"}
	require.Equal(t, []string{"soak", "--window=10m", "--seed=5", "--duration=12m0s"},
		b.Run(t.Context(), t.Context()).Cells[0].Failed[0].Command, "a soak has time for one window at least")
}

// Catches a batch that stops at its first failure, hides it, trusts a verdict that contradicts the exit code, or passes
// although a cell never ran. It also catches a failure that is not minimized, or that the next nightly batch forgets.
func TestBatch(t *testing.T) {
	results := t.TempDir()
	cell := func(name string, verdict record.Verdict, code int) Cell {
		program := standIn(t, verdict, code)
		return Cell{Name: name, Command: []string{"sweep", "--workload=" + name}, Program: program,
			Subject: failurerecord.Subject{Program: program, Settings: []string{spec.Simulated}}}
	}
	good, bad, lying := cell("good", record.Pass, 0), cell("bad", record.Violation, 1), cell("lying", record.Pass, 1)
	run := func(cells ...Cell) Report {
		b := Batch{Name: "mine", Budget: time.Hour, Disk: 1e9, Cells: cells,
			Dir: t.TempDir(), Results: results, OnResult: func(Result) {}}
		r := b.Run(t.Context(), t.Context())
		require.NoError(t, r.Write(b.Dir))
		return r
	}
	require.Equal(t, record.Pass, run(good).Verdict)
	require.Equal(t, record.Harness, run(good, lying).Verdict)
	r := run(bad, good)
	require.Equal(t, record.Violation, r.Verdict)
	require.Len(t, r.Cells, 2)
	require.Equal(t, "one line", r.Cells[0].Minimized)
	require.Equal(t, record.Pass, r.Cells[1].Verdict)

	require.Equal(t, bad.Program+" sweep --workload=bad --first=7 --seeds=1", r.Overview.Failures[0].Command)
	require.Equal(t, failurerecord.Reproduced, run(bad).Replays[0].Outcome)
	require.NoError(t, os.WriteFile(bad.Program, []byte("#!/bin/sh\necho '{\"verdict\":\"pass\"}'\n"), 0o755))
	r = run(bad)
	require.Equal(t, record.Pass, r.Verdict)
	require.Equal(t, failurerecord.Passed, r.Replays[0].Outcome)

	late := Batch{Budget: time.Hour, Cells: []Cell{good}, Before: Report{Took: 55 * time.Minute},
		Dir: t.TempDir(), OnResult: func(Result) {}}
	require.Empty(t, late.Run(t.Context(), t.Context()).Undone, "time is kept for minimizing, and a cell goes without")

	undone := Report{Cells: []Result{{Verdict: record.Pass}}, Undone: []Cell{good}}
	require.Equal(t, record.Inconclusive, Merge([]Report{undone}).Verdict)
}

// Catches a cell that is interrupted because the first build of its image has used up its time.
func TestImagesAreBuiltBeforeTheCellStarts(t *testing.T) {
	program := standIn(t, record.Pass, 0)
	require.NoError(t, os.Chmod(program, 0o644))
	cell := Cell{Name: "a", Command: []string{"sweep"}, Program: program,
		BuildImages: func(context.Context, string) { require.NoError(t, os.Chmod(program, 0o755)) }}
	b := Batch{Name: "mine", Budget: time.Hour, Disk: 1e9, Cells: []Cell{cell}, Dir: t.TempDir(),
		OnResult: func(Result) {}}
	require.Equal(t, record.Pass, b.Run(t.Context(), t.Context()).Verdict)
}
