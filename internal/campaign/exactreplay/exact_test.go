package exactreplay

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

func installed(t *testing.T) (tools toolchain) {
	settings, err := goOutput(t.Context(), "", "env", "-json", "GOROOT", "GOVERSION")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(settings, &tools))
	return tools
}

// Catches a new release of Go, for which somebody must review the patch.
func TestThePatchAppliesToTheInstalledGo(t *testing.T) {
	tools := installed(t)
	_, err := writeOverlay(tools.GOROOT, tools.GOVERSION, t.TempDir())
	require.NoError(t, err)
}

func TestAnUnknownGoIsNotPatched(t *testing.T) {
	tools := installed(t)
	for _, other := range []toolchain{
		{GOROOT: tools.GOROOT, GOVERSION: "go1.99.0"}, {GOROOT: tools.GOROOT, GOVERSION: "devel"},
		{GOROOT: t.TempDir(), GOVERSION: tools.GOVERSION},
	} {
		_, err := writeOverlay(other.GOROOT, other.GOVERSION, t.TempDir())
		require.ErrorIs(t, err, errUnknownRuntime)
		require.ErrorContains(t, err, other.GOVERSION)
	}
}

// TestPatchedRuntime compiles the standard library again, so only the nightly job runs it.
func TestPatchedRuntime(t *testing.T) {
	if os.Getenv("COUP_EXACT") == "" {
		t.Skip("set COUP_EXACT=1")
	}
	test, err := Build(t.Context(), "", "../../cluster/simproc", "", t.TempDir())
	require.NoError(t, err)
	require.Empty(t, test.Inexact)
	choices := func(seed uint64, garbage int) string {
		child := exec.CommandContext(t.Context(), test.Program, "-test.v", "-test.timeout=1m")
		child.Env = append(os.Environ(), runtimeEnvironment(seed)...)
		child.Env = append(child.Env, "GARBAGE="+strings.Repeat("x", garbage))
		output, err := child.CombinedOutput()
		require.NoError(t, err, "%s", output)
		require.NotContains(t, string(output), "SKIP")
		return strings.Join(regexp.MustCompile("choices.*").FindAllString(string(output), -1), "\n")
	}
	first := choices(1, 0)
	for i := range 10 {
		require.Equal(t, first, choices(1, 137*i))
	}
	require.NotEqual(t, first, choices(2, 0))
}

// fakeTest returns a test whose binary is a shell script. In it, $OUTCOME is the file for the outcome, and the function
// begin creates a run directory.
func fakeTest(t *testing.T, script string) Test {
	if runtime.GOOS == "windows" {
		t.Skip("needs a shell")
	}
	root := t.TempDir()
	run, err := rundir.Create(filepath.Join(root, "runs"), rundir.Info{Name: "run", Seed: 7, Options: []byte("{}")})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	program := filepath.Join(t.TempDir(), "program")
	require.NoError(t, os.WriteFile(program, []byte(`#!/bin/sh
OUTCOME=${COUP_SIMULATE%\"\}} && OUTCOME=${OUTCOME##*\"}
begin() { mkdir "${OUTCOME%/*}/runs" && cp -R runs/run "${OUTCOME%/*}/runs"; }
`+script+"\n"), 0o755))
	return Test{Program: program, Dir: root, Run: "TestIt"}
}

func TestStagingPathsHaveOneLength(t *testing.T) {
	results, lengths := t.TempDir(), map[int]bool{}
	for range 100 {
		dir, err := Stage(results)
		require.NoError(t, err)
		lengths[len(dir)] = true
	}
	require.Len(t, lengths, 1)
}

// Catches a sweep that passes although its binary performed no run, and one that blames a node for a broken test.
func TestChildExitStatuses(t *testing.T) {
	for name, c := range map[string]struct {
		script, inexact string
		verdict         record.Verdict
		text            string // of the first reason, or of the error if there is no verdict
	}{
		"outcome":     {script: `echo '{"Seed":7,"Verdict":"pass"}' > "$OUTCOME"; exit 1`, verdict: record.Pass},
		"fatal error": {"begin; echo 'fatal error: concurrent map writes'; exit 2", "", record.Violation, "concurrent map"},
		"node panic":  {"begin; echo 'panic: lost it'; exit 2", "unknown Go", record.Violation, "lost it"},
		"other panic": {"begin; echo 'panic: lost it'; exit 2", "", record.Harness, "belongs to no node"},
		"disk fault": {"begin; echo 'panic: sync: input/output error'; exit 2", "unknown Go", record.Harness,
			"Host.Fail"},
		"os.Exit":        {"begin; exit 1", "", record.Harness, "os.Exit"},
		"no Simulate":    {script: "exit 0", text: "no test that matches TestIt calls couptest.Simulate"},
		"before the run": {script: "echo 'panic: no fixture'; exit 2", text: "no fixture"},
	} {
		t.Run(name, func(t *testing.T) {
			test := fakeTest(t, c.script)
			test.Inexact = c.inexact
			done, err := test.Do(t.Context(), Order{Seed: 7, Results: t.TempDir()})
			if c.verdict == "" {
				require.ErrorContains(t, err, c.text)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.verdict, done.Verdict)
			if done.Failed() {
				require.Contains(t, done.Reasons[0].Text, c.text)
				require.FileExists(t, done.Report)
				require.FileExists(t, filepath.Join(filepath.Dir(done.Report), outputFile))
			}
		})
	}
}

func TestARunThatNeverEndsIsEnded(t *testing.T) {
	defer func(usual time.Duration) { runTimeout = usual }(runTimeout)
	runTimeout = 100 * time.Millisecond
	_, err := fakeTest(t, "exec sleep 600").Do(t.Context(), Order{Seed: 7, Results: t.TempDir()})
	require.Error(t, err)
	why := Test{}.explain("SIGQUIT: quit\n\ngoroutine 0 [idle]:\nruntime.schedule()\n\n"+
		"goroutine 20 gp=0xd1 m=0 [running, synctest bubble 1]:\nmain.spin()\n\tmain.go:22 +0x1a\n\ngoroutine 1:\n",
		"", true)
	require.Contains(t, why.Text, "did not end within")
	require.Equal(t, "main.spin()", why.Details[1])
}

func TestReplay(t *testing.T) {
	test := fakeTest(t, `[ -n "$COUP_TEST_BUG" ] && begin && echo 'fatal error: bug' && exit 2
echo '{"Seed":7,"Verdict":"pass"}' > "$OUTCOME"`)
	t.Setenv("COUP_TEST_BUG", "a secret")
	results := t.TempDir()
	var binaries []os.FileInfo
	var dir string
	for range 2 {
		done, err := test.Do(t.Context(), Order{Seed: 7, Results: results})
		require.NoError(t, err)
		dir = filepath.Dir(done.Report)
		binary, err := os.Stat(filepath.Join(dir, binaryFile))
		require.NoError(t, err)
		binaries = append(binaries, binary)
	}
	require.True(t, os.SameFile(binaries[0], binaries[1]), "failed runs must share the binary")
	text, err := os.ReadFile(filepath.Join(dir, recordFile))
	require.NoError(t, err)
	require.NotContains(t, string(text), "a secret")

	require.NoError(t, os.Remove(test.Program))
	recording, err := Load(t.Context(), dir, t.TempDir(), nil)
	require.NoError(t, err)
	recording.Order.Results = results
	done, difference, err := recording.Replay(t.Context())
	require.NoError(t, err)
	require.Empty(t, difference)
	require.Equal(t, record.Violation, done.Verdict)

	require.NoError(t, os.Unsetenv("COUP_TEST_BUG"))
	_, difference, err = recording.Replay(t.Context())
	require.NoError(t, err)
	require.Contains(t, difference, "are not set now: COUP_TEST_BUG")
}

// Version 1 of test.json names only the test. The schedule and the binary's checksum are in run.json, and the binary
// reads the JSON fields that Order had then.
func TestAVersion1RunIsReplayed(t *testing.T) {
	test := fakeTest(t, `case $COUP_SIMULATE in *'"Seed":7,"Schedule":[{'*kill-all*'"Results":"'*'"Tell":"'*) ;;
*) exit 3 ;; esac
echo '{"Seed":7,"Verdict":"violation","Reasons":[{"verdict":"violation","checker":"run"}]}' > "$OUTCOME"`)
	schedule := []nemesis.Planned{{ID: 1, Fault: "kill-all"}}
	options, err := json.Marshal(map[string]any{"schedule": schedule})
	require.NoError(t, err)
	info := rundir.Info{Name: "old", Seed: 7, Options: options, Program: rundir.ProgramAt(test.Program),
		Findings: []record.Reason{{Verdict: record.Violation, Checker: "run", Text: "bug"}}}
	run, err := rundir.Create(t.TempDir(), info)
	require.NoError(t, err)
	require.NoError(t, run.Close())
	_, err = run.Seal(info)
	require.NoError(t, err)
	_, err = report.Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.NoError(t, errors.Join(info.Program.Keep(run.Dir()), os.Remove(test.Program), rundir.WriteJSON(
		filepath.Join(run.Dir(), recordFile),
		map[string]string{"program": test.Program, "folder": test.Dir, "run": "It"})))

	recording, err := Load(t.Context(), run.Dir(), t.TempDir(), nil)
	require.NoError(t, err)
	require.True(t, recording.Exact)
	require.Equal(t, schedule, recording.Faults)
	recording.Order.Results = t.TempDir()
	done, difference, err := recording.Replay(t.Context())
	require.NoError(t, err)
	require.Empty(t, difference)
	require.Equal(t, record.Violation, done.Verdict)
}
