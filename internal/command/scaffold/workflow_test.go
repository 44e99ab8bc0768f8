package scaffold

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// commandsOf returns the shell commands of a workflow.
func commandsOf(t *testing.T, f File) (commands []string) {
	var workflow struct {
		Jobs map[string]struct{ Steps []struct{ Run string } }
	}
	require.NoError(t, yaml.Unmarshal([]byte(f.Text), &workflow), f.Text)
	for _, step := range workflow.Jobs["coup"].Steps {
		commands = append(commands, step.Run)
	}
	return commands
}

func TestWorkflowsProvideTheContainers(t *testing.T) {
	for system, want := range map[string]string{
		`image = "kv:1"`:         "docker image inspect kv:1 >/dev/null || docker pull kv:1",
		`compose = "a: #b.yaml"`: "docker compose -f 'a: #b.yaml' pull --ignore-buildable --ignore-pull-failures",
		`project = "shop"`:       "docker compose -p shop up --detach --build",
	} {
		files, err := Plan(dirWith(t, SystemFile, system), Options{Language: Python, CI: true})
		require.NoError(t, err)
		require.NotContains(t, files[0].Text, "netns")
		for _, workflow := range files[1:] {
			require.NotContains(t, workflow.Text, "netns")
			require.Contains(t, commandsOf(t, workflow), want)
		}
	}
}

func TestTheNightlyWorkflowPacksItsResults(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the workflow needs GNU tools")
	}
	dir := t.TempDir()
	require.NoError(t, Write(dir, []File{{Path: "results/failed-before.json"}, {Path: "results/runs/1/report.html"},
		{Path: "results/runs/1/nodes/n1/data/a:b.html"}, {Path: "results/runs/1/nodes/n1/store.conf"},
		{Path: "results/runs/1/nodes/n1/data/wal.log"}, {Path: "results/runs/1/program/key"},
		{Path: "results/runs/1/nodes/n1/logs/file-a.log"}, {Path: "results/runs/1/nodes/status.jsonl"}}))
	for _, command := range commandsOf(t, ciFiles(dir, []File{{}})[1]) {
		if strings.Contains(command, "RUNNER_TEMP/coup-") {
			step := exec.Command("bash", "-ec", command)
			step.Dir = dir
			step.Env = append(os.Environ(), "RUNNER_TEMP="+dir)
			output, err := step.CombinedOutput()
			require.NoError(t, err, "%s", output)
		}
	}
	for _, name := range []string{"coup-reports/results/runs/1/report.html", "coup-evidence.tar.gz", "coup-record.tar.gz"} {
		require.FileExists(t, filepath.Join(dir, name))
	}
	require.NoDirExists(t, filepath.Join(dir, "coup-reports/results/runs/1/nodes"))
	listing, err := exec.Command("tar", "-tf", filepath.Join(dir, "coup-evidence.tar.gz")).Output()
	require.NoError(t, err)
	require.NotRegexp(t, `data|store.conf|program`, string(listing), "these may have secrets")
	require.Contains(t, string(listing), "file-a.log")
	require.Contains(t, string(listing), "status.jsonl")
}

func TestWorkflowsUseTheGoOfTheProject(t *testing.T) {
	for want, modules := range map[string][]File{
		"go.mod":        {{Path: "coup/go.mod"}, {Path: "api/go.mod"}, {Path: "go.mod"}},
		"server/go.mod": {{Path: "coup/go.mod"}, {Path: "it's/go.mod"}, {Path: "server/go.mod"}},
	} {
		dir := t.TempDir()
		require.NoError(t, Write(dir, modules))
		for _, workflow := range ciFiles(dir, []File{{}})[1:] {
			require.Regexp(t, `(?s)make -C coup install.*GOTOOLCHAIN: auto.*go-version-file: `+want+`,.* coup (run|batch) `,
				workflow.Text)
		}
	}
}

// Catches a canceled job that does not interrupt coup, or that looks for the summary before coup has written it.
func TestACanceledJobWaitsForTheSummary(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the workflow needs GNU tools")
	}
	dir := t.TempDir()
	for name, script := range map[string]string{
		"sudo": `[ "$1" != -E ] || shift; exec "$@"`,
		"kill": `kill "$@"`,
		"coup": `trap 'kill $!; echo interrupted >summary.md; exit 2' TERM; sleep 60 & echo running; wait`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755))
	}
	var steps []*exec.Cmd
	for _, command := range commandsOf(t, ciFiles(dir, []File{{}})[1]) {
		if strings.Contains(command, "coup.pid") {
			step := exec.Command("bash", "-ec", strings.Replace(command, "; wait", "; echo recorded; wait", 1))
			step.Dir = dir
			step.Env = append(os.Environ(), "RUNNER_TEMP="+dir, "PATH="+dir+":"+os.Getenv("PATH"))
			steps = append(steps, step)
		}
	}
	require.Len(t, steps, 2)
	output, err := steps[0].StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, steps[0].Start())
	_, err = io.ReadFull(output, make([]byte, len("running\nrecorded\n")))
	require.NoError(t, err)

	require.NoError(t, steps[1].Run())
	require.FileExists(t, filepath.Join(dir, "summary.md"))
	require.EqualError(t, steps[0].Wait(), "exit status 2")
}

func TestTheWorkflowPlaysRegressionTestsUntilOneFails(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the workflow needs GNU tools")
	}
	dir := t.TempDir()
	require.NoError(t, Write(dir, []File{{Path: "coup-regressions/a b.script"}, {Path: "coup-regressions/bad.script"},
		{Path: "coup-regressions/c.script"}, {Path: "results/runs/latest/summary.md"}}))
	for name, script := range map[string]string{
		"sudo": `shift; exec "$@"`,
		"coup": `echo "$3"; [ "$3" != script=coup-regressions/bad.script ] || exit 3`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755))
	}
	commands := commandsOf(t, ciFiles(dir, []File{{}})[2])
	i := slices.IndexFunc(commands, func(command string) bool { return strings.Contains(command, "coup-regressions") })
	step := exec.Command("bash", "-ec", commands[i])
	step.Dir = dir
	step.Env = append(os.Environ(), "RUNNER_TEMP="+dir, "GITHUB_STEP_SUMMARY=summary", "LC_ALL=C",
		"PATH="+dir+":"+os.Getenv("PATH"))
	output, err := step.Output()
	require.EqualError(t, err, "exit status 3")
	require.Equal(t, "script=coup-regressions/a b.script\nscript=coup-regressions/bad.script\n", string(output))
}
