package command

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/results/rundir"
)

// underWay starts a long run, and returns once it is past its warm-up.
func underWay(t *testing.T, results string) (run *exec.Cmd, out io.Closer) {
	run = exec.Command("coup", "run", "-v", "--env", "sim", "--seed", "1", "--duration", "240h",
		"--rate", "10", "--results", results)
	pipe, err := run.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, run.Start())
	t.Cleanup(func() { _ = run.Process.Kill() })
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		if strings.Contains(lines.Text(), "warm up") {
			return run, pipe
		}
	}
	t.Fatal("it never warmed up")
	return nil, nil
}

// Catches a run that dies without cleaning up when the reader of its output exits, as tee does on the same Ctrl-C.
func TestARunOutlivesItsReader(t *testing.T) {
	results := t.TempDir()
	run, out := underWay(t, results)
	require.NoError(t, out.Close())
	require.Error(t, run.Wait())
	require.Equal(t, record.Inconclusive.ExitCode(), run.ProcessState.ExitCode(), run.ProcessState)
	_, report, err := rundir.LatestVerdict(results)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(report.Reasons), "Interrupted")
}

// Catches a run that exits when its terminal is closed, although it was started with nohup.
func TestNohupIsHeeded(t *testing.T) {
	signal.Ignore(syscall.SIGHUP)
	defer signal.Reset(syscall.SIGHUP)
	run, _ := underWay(t, t.TempDir())
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", run.Process.Pid))
	require.NoError(t, err)
	_, ignored, _ := strings.Cut(string(status), "SigIgn:\t")
	var mask uint64
	_, err = fmt.Sscanf(ignored, "%x", &mask)
	require.NoError(t, err)
	require.NotZero(t, mask&(1<<(syscall.SIGHUP-1)))
}

// Catches an interrupted campaign that leaves its binaries behind.
func TestAnInterruptedCampaignLeavesNothing(t *testing.T) {
	temp := t.TempDir()
	campaign := exec.Command("coup", "mutants", "--env", "sim")
	campaign.Dir = "../.."
	campaign.Env = append(os.Environ(), "TMPDIR="+temp)
	require.NoError(t, campaign.Start())
	made := func() []string {
		found, _ := filepath.Glob(filepath.Join(temp, "coup-mutants-*"))
		return found
	}
	require.Eventually(t, func() bool { return len(made()) > 0 }, 30*time.Second, time.Millisecond)
	require.NoError(t, campaign.Process.Signal(os.Interrupt))
	require.Error(t, campaign.Wait())
	require.Empty(t, made())
}
