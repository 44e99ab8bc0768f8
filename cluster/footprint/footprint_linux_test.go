package footprint

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const (
	// hogVariable makes the test's program use the following amounts until its input ends.
	hogVariable                     = "COUP_TEST_HOG"
	hogMemory, hogFiles, hogThreads = 64 << 20, 100, 50
)

func TestMain(m *testing.M) {
	if os.Getenv(hogVariable) == "" {
		os.Exit(m.Run())
	}
	held := []any{bytes.Repeat([]byte{1}, hogMemory)}
	for range hogFiles {
		file, _ := os.Open(os.DevNull)
		held = append(held, file)
	}
	var locked sync.WaitGroup
	for range hogThreads {
		locked.Add(1)
		go func() {
			runtime.LockOSThread()
			locked.Done()
			select {}
		}()
	}
	locked.Wait()
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
	runtime.KeepAlive(held)
}

// Catches a measurement of only the first process of a node.
func TestMeasureCoversAllProcesses(t *testing.T) {
	shell := exec.Command("sh", "-c", `exec 3<&0; "$0" <&3 & "$0"; wait`, os.Args[0])
	shell.Env = append(os.Environ(), hogVariable+"=1")
	in, err := shell.StdinPipe()
	require.NoError(t, err)
	defer in.Close()
	out, err := shell.StdoutPipe()
	require.NoError(t, err)
	before := Uptime()
	require.NoError(t, shell.Start())
	lines := bufio.NewScanner(out)
	for range 2 {
		require.True(t, lines.Scan())
	}

	table, root := ReadTable(), shell.Process.Pid
	pids := table.Below(root, nil)
	require.Len(t, pids, 3)
	require.Equal(t, []int{os.Getpid()}, table.Below(os.Getpid(), map[int]bool{root: true}))
	require.Greater(t, table.Began(root), before-2*tick)
	require.LessOrEqual(t, table.Began(root), Uptime())
	use, ok := Measure(pids)
	require.True(t, ok)
	require.GreaterOrEqual(t, float64(use.Memory), float64(2*hogMemory))
	build, _ := debug.ReadBuildInfo()
	if !slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		require.InDelta(t, 2*hogMemory+16<<20, use.Memory, 16<<20) // the race detector multiplies it
	}
	require.InDelta(t, 2*hogFiles+25, use.Files, 25)
	require.InDelta(t, 2*hogThreads+25, use.Threads, 25)

	require.NoError(t, in.Close())
	require.NoError(t, shell.Wait())
	_, ok = Measure(pids)
	require.False(t, ok)
}

func TestAZombieCountsAsAProcess(t *testing.T) {
	child := exec.Command("true")
	require.NoError(t, child.Start())
	defer func() { require.NoError(t, child.Wait()) }()
	require.NoError(t, unix.Waitid(unix.P_PID, child.Process.Pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil))
	use, ok := Measure(ReadTable().Below(os.Getpid(), nil))
	require.True(t, ok)
	require.Equal(t, 2, use.Processes)
}

func TestThreadTimes(t *testing.T) {
	if _, err := os.Stat("/proc/self/schedstat"); err != nil {
		t.Skip("the kernel keeps no statistics of its scheduler")
	}
	require.Contains(t, threadTimes([]string{"/proc/self"}), os.Getpid())
}

func TestDataSizeOfManyFiles(t *testing.T) {
	const files = 20_500
	dir := t.TempDir()
	first := filepath.Join(dir, "0")
	require.NoError(t, os.WriteFile(first, []byte{1}, 0o644))
	for i := 1; i < files; i++ {
		require.NoError(t, os.Link(first, filepath.Join(dir, fmt.Sprint(i))))
	}
	require.EqualValues(t, files, DataSize(dir))
}

func TestDataSize(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "wal"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "wal", "1"), make([]byte, 1000), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "sparse"), nil, 0o644))
	require.NoError(t, os.Truncate(filepath.Join(dir, "sparse"), 1<<30))
	require.NoError(t, os.Symlink("wal/1", filepath.Join(dir, "link")))
	require.EqualValues(t, 1000, DataSize(dir))
	require.EqualValues(t, Unknown, DataSize(dir, filepath.Join(dir, "missing")))
	require.EqualValues(t, Unknown, DataSize())
}
