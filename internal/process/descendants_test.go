package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a cluster in containers that is charged for everything on the machine.
func TestDescendantsOmitUnrelatedProcesses(t *testing.T) {
	proc := t.TempDir()
	for pid, parent := range map[string]string{"2": "1", "3": "2", "4": "3", "5": "1", "6": "1"} {
		require.NoError(t, os.Mkdir(filepath.Join(proc, pid), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(proc, pid, "stat"), []byte(pid+" (a) R "+parent), 0o644))
	}
	var pids []string
	for _, dir := range descendants(proc, []string{"2", "3", "6"}) {
		pids = append(pids, filepath.Base(dir))
	}
	require.ElementsMatch(t, []string{"2", "3", "4", "6"}, pids)
}

func TestDescendantsIncludeARealChild(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	child := exec.Command("true")
	require.NoError(t, child.Start())
	require.Contains(t, Descendants(os.Getpid()), "/proc/"+strconv.Itoa(child.Process.Pid))
	require.NoError(t, child.Wait())
}
