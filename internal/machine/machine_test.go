package machine

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func write(t *testing.T, root, file, text string) {
	path := filepath.Join(root, file)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}

func TestOnlyUsableCPUsCountAsIdle(t *testing.T) {
	for _, c := range []struct {
		allowed string
		cpus    float64
		want    float64
	}{{"0-3", 4, 2.5}, {"0,2-3", 3, 2}, {"0", 1, 0}, {"0-3", 2, 0.5}, {"0-3", 1, 0}, {"", 2, 0}} {
		root := t.TempDir()
		m, idle := &Meter{root: root, cpus: c.cpus}, 0.0
		write(t, root, "proc/self/status", "Name:\tcoup\nCpus_allowed_list:\t"+c.allowed+"\nMems_allowed:\t1\n")
		for s := 1; s <= 2; s++ { // one process keeps CPU 0 and half of CPU 1 busy
			write(t, root, "proc/stat", fmt.Sprintf("cpu  1 1 1 9 9\ncpu0 1 1 1 0 0\ncpu1 1 1 1 %d 0\ncpu2 1 1 1 %d 0\n"+
				"cpu3 1 1 1 0 %[2]d\n", 50*s, 100*s))
			write(t, root, "proc/7/stat", fmt.Sprintf("7 (a b) R 1 1 1 0 -1 0 0 0 0 0 %d %d 0 0", 100*s, 50*s))
			idle = m.idleAt(time.Unix(int64(s), 0))
		}
		require.InDelta(t, c.want, idle, 0.001, c)
	}
}

func TestUsedIncludesExitedChildrenButNoSharedMemory(t *testing.T) {
	root := t.TempDir()
	for _, pid := range []string{"7", "8"} {
		write(t, root, "proc/"+pid+"/stat", pid+" (a) b) R 1 1 1 0 -1 0 0 0 0 0 100 20 3 4 20")
		write(t, root, "proc/"+pid+"/statm", "900 50 20 1 0 1 0\n")
	}
	write(t, root, "proc/9/stat", "") // it has just exited
	cpu, memory := used(processes(root))
	require.Equal(t, 2540*time.Millisecond, cpu)
	require.EqualValues(t, 60*os.Getpagesize(), memory)
}

func TestAvailableMemoryIsWithinTheLimitOfAContainer(t *testing.T) {
	root := t.TempDir()
	require.Zero(t, availableMemory(root))
	write(t, root, "proc/meminfo", "MemTotal: 16 kB\nMemAvailable: 8 kB\n")
	write(t, root, "sys/fs/cgroup/memory.max", "max\n")
	write(t, root, "sys/fs/cgroup/memory.stat", "anon 3000\nfile 500\n")
	require.EqualValues(t, 8192, availableMemory(root))
	write(t, root, "sys/fs/cgroup/memory.max", "4000\n")
	require.EqualValues(t, 1000, availableMemory(root))
}

func TestTheTightestLimitOfNestedGroupsApplies(t *testing.T) {
	for groups, files := range map[string][3]string{"0::/pod/job": {"", "memory.max", "anon"},
		"4:memory:/pod/job\n0::/": {"memory", "memory.limit_in_bytes", "total_rss"}} {
		root, pod := t.TempDir(), "sys/fs/cgroup/"+files[0]+"/pod/"
		write(t, root, "proc/meminfo", "MemAvailable: 9000 kB\n")
		write(t, root, "proc/self/cgroup", groups)
		write(t, root, pod+"job/"+files[1], "700\n")
		require.EqualValues(t, 700, availableMemory(root))
		write(t, root, pod+files[1], "1000\n")
		write(t, root, pod+"memory.stat", files[2]+" 600\n")
		require.EqualValues(t, 400, availableMemory(root))
	}
}
