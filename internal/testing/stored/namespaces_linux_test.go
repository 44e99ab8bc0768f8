package stored

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/soak"
	"coup/internal/results/rundir"
)

// buildRaftnode builds raftnode beside coup, and returns that directory.
var buildRaftnode = sync.OnceValues(func() (string, error) {
	coup, err := exec.LookPath("coup")
	if err != nil {
		return "", err
	}
	bin := filepath.Dir(coup)
	build := exec.Command("go", "build", "-o", bin, "coup/cmd/raftnode")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, output)
	}
	return bin, nil
})

// withPrograms returns a project with the content of an archive, and with today's programs in bin.
func withPrograms(t *testing.T, archive string) string {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	t.Parallel()
	bin, err := buildRaftnode()
	require.NoError(t, err)
	project := unpack(t, archive)
	require.NoError(t, os.Symlink(bin, filepath.Join(project, "bin")))
	return project
}

// interruptWhen runs coup in a project until done returns true. It returns the output and the exit code.
func interruptWhen(t *testing.T, project, arguments string, done func(output string) bool) (string, int) {
	log, err := os.Create(filepath.Join(t.TempDir(), "output"))
	require.NoError(t, err)
	defer log.Close()
	output := func() string {
		text, _ := os.ReadFile(log.Name())
		return string(text)
	}
	cmd := exec.CommandContext(t.Context(), "coup", strings.Fields(arguments)...)
	cmd.Dir = project
	cmd.Stdout = log
	cmd.Stderr = log
	require.NoError(t, cmd.Start())
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	assert.Eventually(t, func() bool { return len(exited) > 0 || done(output()) }, 2*time.Minute, 50*time.Millisecond)
	_ = cmd.Process.Signal(os.Interrupt) // it may have exited
	<-exited
	if strings.Contains(output(), "netns cannot be used here") {
		t.Skip(output())
	}
	require.True(t, done(output()), output())
	return output(), cmd.ProcessState.ExitCode()
}

// substituteProgram makes a soak name today's raftnode. A soak resumes only with the very program that it began with,
// which is too large for an archive.
func substituteProgram(t *testing.T, project, dir string) {
	path := filepath.Join(dir, rundir.FileWindows)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	today := rundir.ProgramAt(filepath.Join(project, "bin", "raftnode"))
	program := regexp.MustCompile(`"path":"[^"]*/raftnode","sha256":"\w+"`)
	text = program.ReplaceAllLiteral(text, fmt.Appendf(nil, `"path":%q,"sha256":%q`, today.Path, today.SHA256))
	require.NoError(t, os.WriteFile(path, text, 0o644))
}

// Catches a stored soak that does not continue on a new cluster, or that forgets its windows.
func TestSoaksAreResumedInNamespaces(t *testing.T) {
	for _, archive := range []string{"e1fe2d5-soak", "e68afe1-soak", "04ec85d7-soak", "04ec85d7-soak-with-file"} {
		t.Run(archive, func(t *testing.T) {
			project := withPrograms(t, archive)
			dir := only(t, project, "results/runs/soak/*")
			substituteProgram(t, project, dir)
			var before, after soak.Report
			coupJSON(t, project, &before, "check", dir)
			histories := filepath.Join(filepath.Dir(dir), "*", "windows", "*", rundir.FileHistory)
			stored, err := filepath.Glob(histories)
			require.NoError(t, err)
			command, known := soakCommands[archive]
			if !known {
				command = "soak --resume latest"
			}
			output, code := interruptWhen(t, project, command, func(string) bool {
				all, _ := filepath.Glob(histories)
				return slices.ContainsFunc(all, func(path string) bool {
					text, _ := os.ReadFile(path)
					return !slices.Contains(stored, path) && strings.Contains(string(text), `"type":"ok"`)
				})
			})
			require.Equal(t, record.Inconclusive.ExitCode(), code, output)
			coupJSON(t, project, &after, "check", dir)
			require.Equal(t, 1, after.Resumed, output)
			require.Greater(t, len(after.Windows), len(before.Windows))
			require.Equal(t, before.Windows[0].OK, after.Windows[0].OK)
		})
	}
}

// leadersExit is a configuration of raftnode under which every run fails within seconds.
const leadersExit = "max-leader-ticks = 20\nat-max-leader-ticks = \"exit\"\n"

// Catches a batch that does not replay the failures of a stored record, whose cells named the program with "raftnode".
func TestBatchesReplayStoredFailuresInNamespaces(t *testing.T) {
	const profile = `budget = "1h"
[[cells]]
command = "run"
env = "netns"
nodes = 5
rate = 10
concurrency = 2
binary = "bin/raftnode"
node-flag = "--config=node.toml"
`
	for archive, schedule := range map[string]string{
		"e1fe2d5-batch":  "faults = 'kill-all'\nwarm-up = '4s'\ninterval = '50s'",
		"04ec85d7-batch": "faults = 'isolated-removal,corruption,joint-reconfig,kill-leader'\ninterval = '2s'",
	} {
		t.Run(archive, func(t *testing.T) {
			project := withPrograms(t, archive)
			require.NoError(t, os.WriteFile(filepath.Join(project, "profile.toml"), []byte(profile+schedule), 0o644))
			require.NoError(t, os.WriteFile(filepath.Join(project, "node.toml"), []byte(leadersExit), 0o644))
			replayed := regexp.MustCompile(`replay +(reproduced|passed|undecided)`)
			output, _ := interruptWhen(t, project, "batch --profile profile.toml", replayed.MatchString)
			require.Equal(t, "reproduced", replayed.FindStringSubmatch(output)[1], output)
		})
	}
}

// Catches a reproducer that no longer fails, because its fault or the flags of its nodes have been renamed.
func TestReproducersAreReplayedInNamespaces(t *testing.T) {
	project := withPrograms(t, "04ec85d7-control")
	arguments := "replay --binary bin/raftnode " + only(t, project, "results/failures/*")
	// The verdict depends on whether the leader reaches its limit during the fault, but its exit does not.
	exited := regexp.MustCompile(`n\d exited unexpectedly: exit status 4|FAILED +n\d crashed: .*leadership limit`)
	output, code := interruptWhen(t, project, arguments, exited.MatchString)
	require.Contains(t, []int{record.Violation.ExitCode(), record.Inconclusive.ExitCode()}, code, output)
	require.Contains(t, output, "faults: switch-upstream")
}
