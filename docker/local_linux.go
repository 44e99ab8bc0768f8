package docker

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"coup/cluster/powerfs"
	"coup/cluster/tree"
)

// checkMountPrivilege returns an error unless this process may mount coup's file system.
func checkMountPrivilege() error {
	var sets [2]unix.CapUserData
	if err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return err
	}
	if sets[0].Effective&(1<<unix.CAP_SYS_ADMIN) == 0 {
		return errors.New("coup does not run as root with CAP_SYS_ADMIN")
	}
	return powerfs.Possible()
}

// cpuShares returns the scheduler's weight for this process's nice value, or 0 for the default weight. Containers are
// children of the daemon, so they do not inherit it.
func cpuShares() int64 {
	const defaultWeight, stepFactor = 1024, 1.25
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0)
	nice := 20 - priority
	if err != nil || nice <= 0 {
		return 0
	}
	return int64(defaultWeight / math.Pow(stepFactor, float64(nice)))
}

// inContainer reports whether pid is a process of a container on this machine.
func inContainer(pid int, container string) bool {
	groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	return container != "" && strings.Contains(string(groups), container)
}

// supervisorOf returns the process through which the daemon runs a container, given the container's first process.
func supervisorOf(first int) int {
	fields, err := tree.Stat(fmt.Sprint("/proc/", first))
	if err != nil {
		return first
	}
	parent, _ := strconv.Atoi(fields[1])
	return parent
}

// processDirs returns the directories in /proc of a container's processes, given the first.
func processDirs(first int) []string { return tree.Dirs(tree.Below(first)) }

// killLocally sends SIGKILL to the processes of a container on this machine, and reports whether the first one got it.
// The daemon would have to start a program for that, so the nodes of one power loss would die at different times.
func killLocally(first int, container string) bool {
	if !killProcess(first, container) {
		return false
	}
	// The kernel kills the others only once the first has exited, for which that may have to wait for its disk.
	for _, dir := range processDirs(first) {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		killProcess(pid, container)
	}
	return true
}

func killProcess(pid int, container string) bool {
	p, err := os.FindProcess(pid) // its handle guards against a reuse of the PID after the check
	if err != nil {
		return false
	}
	defer p.Release()
	return inContainer(pid, container) && p.Kill() == nil
}
