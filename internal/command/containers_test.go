package command

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/testing/dockerlock"
)

// engine runs the docker command, and returns its output lines.
func engine(t *testing.T, arguments ...string) []string {
	t.Helper()
	out, err := exec.Command("docker", arguments...).CombinedOutput()
	require.NoError(t, err, "docker %s: %s", strings.Join(arguments, " "), out)
	lines := strings.Fields(string(out))
	slices.Sort(lines)
	return lines
}

// Catches a run that leaves attached containers dead or paused, or leaves a helper behind, whether it finishes, is
// interrupted, or is killed and followed by `coup clean`.
func TestARunLeavesContainersAsTheyWereInDocker(t *testing.T) {
	if testing.Short() || exec.Command("docker", "version").Run() != nil {
		t.Skip("no engine, or no time")
	}
	dir, name := t.TempDir(), fmt.Sprintf("coup-test-%d", os.Getpid())
	build := exec.Command("go", "build", "-o", filepath.Join(dir, "root", "store"), "../../examples/stores/single")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))
	out, err = exec.Command("sh",
		"-c", `mkdir "$1/root/data" && tar -C "$1/root" -c . | docker import --change 'ENTRYPOINT ["/store","-listen",":8080","-log","/data/log"]' --change 'VOLUME /data' - "$2"`,
		"sh", dir, name).CombinedOutput()
	require.NoError(t, err, string(out))
	t.Cleanup(func() { _ = exec.Command("docker", "image", "rm", name).Run() })
	// On the default network, another test's container may take over the address of a killed one.
	engine(t, "network", "create", name)
	t.Cleanup(func() { _ = exec.Command("docker", "network", "rm", name).Run() })
	var all []string
	for _, word := range []string{"a", "b", "c"} {
		all = append(all, name+"-"+word)
		t.Cleanup(func() { _ = exec.Command("docker", "rm", "-fv", name+"-"+word).Run() })
		engine(t, "run", "-d", "--network", name, "--name", name+"-"+word, name)
	}
	client, err := os.ReadFile("../../examples/stores/client.py")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "client.py"), client, 0o644))
	system := filepath.Join(dir, "store.toml")
	require.NoError(t, os.WriteFile(system, []byte("port = 8080\nclient = [\"python3\", \"client.py\"]\n"), 0o644))

	world := func() []string { // only this test's containers, because the daemon is shared
		all := engine(t, "ps", "-a", "--filter", "name="+name, "--format", "{{.Names}}:{{.State}}")
		runs, err := filepath.Glob(filepath.Join(dir, "results", "*"))
		require.NoError(t, err)
		for _, run := range runs {
			of := "label=coup.run=" + filepath.Base(run)
			all = slices.Concat(all, engine(t, "ps", "-a", "--filter", of, "--format", "{{.Names}}:{{.State}}"),
				engine(t, "network", "ls", "-q", "--filter", of))
		}
		return all
	}
	before := world()
	require.Contains(t, before, all[2]+":running")
	for _, c := range []struct {
		fault  string
		nodes  int // the store does not replicate, so with several nodes only their state is checked
		signal syscall.Signal
		code   int
	}{
		{"kill-all", 1, 0, 0},
		{"kill-all", 1, syscall.SIGINT, record.Inconclusive.ExitCode()},
		{"kill=all", 3, syscall.SIGKILL, -1},
		{"pause=all", 3, syscall.SIGKILL, -1},
	} {
		t.Run(c.fault+" "+c.signal.String(), func(t *testing.T) {
			dockerlock.Hold(t)
			run := exec.Command("coup", "run", "--system", system, "--containers", strings.Join(all[:c.nodes], ","),
				"--verbose", "--faults", c.fault, "--seed", "5", "--rate", "50",
				"--duration", "8s", "--warm-up", "1s", "--interval", "4s", "--window", "2s",
				"--results", filepath.Join(dir, "results"))
			pipe, err := run.StdoutPipe()
			require.NoError(t, err)
			run.Stderr = run.Stdout
			require.NoError(t, run.Start())
			var output strings.Builder
			struck := false
			for lines := bufio.NewScanner(pipe); lines.Scan(); {
				output.WriteString(lines.Text() + "\n")
				if !struck && strings.Contains(lines.Text(), "fault  ") && c.signal != 0 {
					struck = true
					require.NoError(t, run.Process.Signal(c.signal))
				}
			}
			_ = run.Wait()
			require.Equal(t, c.code, run.ProcessState.ExitCode(), output.String())
			require.Equal(t, c.signal != 0, struck, output.String())
			if c.signal == syscall.SIGKILL {
				require.NotEqual(t, before, world(), "nothing was left to clean")
				out, err := exec.Command("coup", "clean").CombinedOutput()
				require.NoError(t, err, string(out))
			}
			require.Equal(t, before, world(), output.String())
		})
	}
}
