package docker

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/tree"
)

// watch reports server processes that exit while their container keeps running. It works only if the container runs on
// this machine's kernel and its processes are visible in /proc.
func (b *instance) watch(ctx context.Context, l *execution, begun time.Time) {
	found, err := inspect(ctx, b.engine, b.id)
	if err != nil || b.port == 0 || found.State.Pid == 0 {
		return
	}
	first := found.State.Pid
	groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", first))
	if _, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", first)); err != nil || !strings.Contains(string(groups), found.ID) {
		return
	}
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
		Stopped: func() bool { return l.killed.Load() || l.stopped.Load() },
		Wrote: func() []string {
			wrote := lastLines(ctx, b.engine, found.ID, begun.Unix())
			begun = time.Now()
			return wrote
		},
		Died: func(d cluster.Death) {
			d.Node, d.Life = b.node, b.starts
			b.onExit(d)
		},
	}.Watch()
}
