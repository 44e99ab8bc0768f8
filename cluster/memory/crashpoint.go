package memory

import (
	"context"
	"sync/atomic"
	"syscall"

	"coup/cluster/crashpoint"
)

var _ crashpoint.Cluster = (*Cluster)(nil)

// crashPoints watches the disk of a machine. The cluster's mutex guards the other fields.
type crashPoints struct {
	watcher crashpoint.Watcher
	power   context.Context // canceled when the current process has been killed at a crash point
	cut     context.CancelFunc
	// applied means that the loss of a hit has been applied, so that the Kill which follows the hit has nothing to do.
	applied bool
	inSync  atomic.Bool // the current process has been stopped in the middle of an fsync
}

// CrashPointsPossible implements [crashpoint.Cluster].
func (*Cluster) CrashPointsPossible(crashpoint.Op) error { return nil }

// CrashPoints implements [crashpoint.Cluster]. It installs the cluster's disk hook.
func (c *Cluster) CrashPoints(ctx context.Context, id string, r crashpoint.Request) (crashpoint.Report, error) {
	c.SetDiskHook(c.watchCall)
	return c.find(id).crash.watcher.Do(ctx, r), nil
}

// watchNextProcess prepares the watcher for a process that is about to start.
func (m *machine) watchNextProcess(log string) {
	m.crash.watcher.Starting(log)
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	m.crash.power, m.crash.cut = context.WithCancel(context.Background())
	m.crash.applied = false
	m.crash.inSync.Store(false)
}

var crashOps = map[DiskOp]crashpoint.Op{
	OpCreate: crashpoint.Create, OpWrite: crashpoint.Write, OpTruncate: crashpoint.Truncate, OpSync: crashpoint.Fsync,
	OpRename: crashpoint.Rename, OpRemove: crashpoint.Unlink, OpMkdir: crashpoint.Mkdir,
}

// watchCall is the DiskHook that passes calls to the node's watcher.
func (c *Cluster) watchCall(id string, call DiskCall) error {
	op := crashOps[call.Op]
	switch {
	case call.Dir && op == crashpoint.Fsync:
		op = crashpoint.SyncDir
	case call.Dir && op == crashpoint.Unlink:
		op = crashpoint.Rmdir
	}
	m := c.find(id)
	c.mu.Lock()
	// Without the patched runtime, virtual time stops while another goroutine waits for a mutex that the caller holds.
	power, cannotWait := m.crash.power, m.process == nil || m.process.goroutines == nil
	c.mu.Unlock()
	watched := crashpoint.Call{Op: op, Path: call.Path, To: call.To, CannotWait: cannotWait}
	decision := m.crash.watcher.Call(power, watched, func() { m.crash.inSync.Store(true) })
	if decision != crashpoint.Proceed {
		return syscall.EIO
	}
	return nil
}

// killAtCrashPoint cuts the power without letting virtual time pass, which it cannot while the blocked call's goroutine
// holds a mutex.
func (m *machine) killAtCrashPoint() {
	loss := m.crash.watcher.TakeLoss()
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	defer m.crash.cut()
	p := m.process
	if p == nil || loss == nil {
		return
	}
	if loss.Mode == crashpoint.Torn && m.crash.inSync.Load() {
		p.disk.setOutage(duringSync)
	}
	if loss.Mode == crashpoint.Names {
		p.disk.mu.Lock()
		p.disk.commitAll()
		p.disk.mu.Unlock()
	}
	m.crash.applied = true
	p.terminate(loss.Mode != crashpoint.Process, loss.Chance)
}
