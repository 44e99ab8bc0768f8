package command

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/docker"
	"coup/internal/testing/dockerlock"
)

// Catches a default run in containers that leaves CPUs idle, or whose additional clusters cannot start.
func TestAdditionalClustersInDocker(t *testing.T) {
	if testing.Short() || docker.Ping(t.Context()) != nil {
		t.Skip("no Docker daemon, or no time")
	}
	dockerlock.Hold(t)
	work := t.TempDir()
	program := filepath.Join(work, "mortal")
	build := exec.Command("go", "build", "-o", program, "./testdata/mortal")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))
	put(t, filepath.Join(work, "coup.toml"), fmt.Sprintf(`
start = [%[1]q, "lives", "{data}", ":{port}"]
client = [%[1]q, "client"]`, program))
	var result runResult
	var messages strings.Builder
	// A run adds no cluster unless it lasts four times as long as containers take to start, which a busy daemon delays.
	for _, duration := range []string{"22s", "2m"} {
		command := exec.Command("coup-with-idle-cpus", "run", "--json", "--env", "docker", "--nodes", "1", "--rate", "50",
			"--concurrency", "3", "--duration", duration, "--faults", "default,-disk,-clock", "--lose-unsynced=false",
			"--seed", "1")
		command.Dir = work
		command.Stderr = &messages
		out, _ = command.Output()
		if strings.Contains(strings.Join(strings.Fields(messages.String()), " "), "does not run on this machine") {
			t.Skip(messages.String())
		}
		require.NoError(t, json.Unmarshal(out, &result), messages.String())
		require.Equal(t, record.Pass, result.Report.Verdict, messages.String())
		if len(result.Clusters) > 1 {
			return
		}
	}
	require.Greater(t, len(result.Clusters), 1, messages.String())
}
