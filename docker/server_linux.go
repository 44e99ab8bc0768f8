package docker

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/cluster/procwatch"
	"coup/cluster/tree"
)

// watch reports server processes that exit while their container keeps running. It works only if the container runs on
// this machine's kernel and its processes are visible in /proc.
func (b *instance) watch(ctx context.Context, l *execution, begun time.Time) {
	if b.port == 0 || l.logs == nil {
		return
	}
	first := l.pid
	var files [][]string // of the latest exit
	tree.Served{
		First: first, Program: first, Port: b.port, Command: b.server, ParentRestartTime: b.parentRestartTime,
		Processes: func() ([]tree.Process, error) { return tree.Below(first) },
		Over: func() bool {
			select {
			case <-l.ended:
				return true
			default:
				return ctx.Err() != nil || l.killed.Load() || l.stopped.Load()
			}
		},
		Listens: l.logs.Listening,
		Stopped: func() bool { return l.killed.Load() || l.stopped.Load() },
		Wrote: func() (wrote []string) {
			l.logs.Flush(true)
			wrote, files = b.log.recent(ctx, begun)
			begun = time.Now()
			return wrote
		},
		Died: func(d cluster.Death) {
			d.Node, d.Life = b.node, b.starts
			d.LogFiles = files
			b.onExit(d)
		},
	}.Watch()
}

// isVisible reports whether this process may inspect the processes of a container in /proc.
func isVisible(c container.InspectResponse) bool {
	groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", c.State.Pid))
	_, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", c.State.Pid))
	return err == nil && strings.Contains(string(groups), c.ID)
}

// recordLogs begins to record the log files of a running container, and the crashes of its child processes. It returns
// nil if those are not visible.
func (b *instance) recordLogs(l *execution, found container.InspectResponse, begun time.Time) logRecorder {
	if b.runDir == "" { // a test of what the daemon can do
		return nil
	}
	if !isVisible(found) {
		return nil
	}
	var volumes []string
	for _, m := range found.Mounts {
		if m.Type == mount.TypeVolume && m.RW {
			volumes = append(volumes, m.Source)
		}
	}
	processes := func() []string { return tree.Dirs(tree.Below(found.State.Pid)) }
	logs := nodelog.NewRecorder(filepath.Join(b.runDir, "nodes", b.node), b.starts+1, begun, volumes...)
	logs.SetOptional(b.optionalLogs)
	if b.port != 0 {
		logs.Starting()
	}
	logs.Watch(procwatch.Attach(found.State.Pid, func() (pids []int) {
		for _, dir := range processes() {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			pids = append(pids, pid)
		}
		return pids
	}, func(s syscall.Signal, name string) {
		if !l.killed.Load() { // a process may abort because another one is killed before it
			logs.Died(s, name)
		}
	}), processes)
	return logs
}
