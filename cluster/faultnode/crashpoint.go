//go:build linux

package faultnode

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"

	"coup/cluster/crashpoint"
	"coup/cluster/tree"
)

// crashPoints is the part of a Node that may be used without the node's lock.
type crashPoints struct {
	watcher crashpoint.Watcher
	current atomic.Pointer[tree.Tree] // nil while the node starts
}

// watchDisk connects the node's disk to its watcher.
func (n *Node) watchDisk() {
	n.disk.Watch(&n.crash.watcher)
	n.crash.watcher.Kill = func() {
		life := n.crash.current.Load()
		if life == nil {
			return // the fault kills it as soon as it has started
		}
		ctx, cancel := context.WithTimeout(context.Background(), endsWithin)
		defer cancel()
		life.Expect(syscall.SIGKILL)
		life.KillAll(ctx)
		n.disk.Release()
	}
}

// CrashPoints implements nodes.CrashPointHost.
func (n *Node) CrashPoints(ctx context.Context, r crashpoint.Request) (crashpoint.Report, error) {
	if n.disk == nil {
		return crashpoint.Report{}, errors.New("the node uses the machine's disk directly")
	}
	return n.crash.watcher.Do(ctx, r), nil
}
