package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"coup/cluster/powerfs"
	"coup/cluster/tree"
	"coup/docker/internal/synccalls"
)

// This file gives sync(2) and syncfs(2) their effect in containers. It does so shortly after a call, and always before
// a power loss. Later writes may thus become durable too, which a real kernel may cause at any time.

const syncPollInterval = 50 * time.Millisecond

// WatchSyncs prepares FollowSyncs, and fails if the kernel does not allow that. It must precede every Start.
func (k *diskServer) WatchSyncs(context.Context) (err error) {
	k.machineSyncs, err = synccalls.OfMachine()
	return err
}

// FollowSyncs applies the calls of a container that has just started. pid is its first process, or 0 if it has exited.
func (k *diskServer) FollowSyncs(_ context.Context, container string, pid int) error {
	s := k.of(container)
	s.mu.Lock()
	defer s.mu.Unlock()
	calls, err := synccalls.OfProcesses(func() []string {
		if pid == 0 {
			return nil
		}
		return append(tree.Dirs(tree.Below(pid)), fmt.Sprint("/proc/", pid))
	})
	if err != nil {
		return err
	}
	f := &syncFollower{calls: calls, found: &k.sawSyncs, disks: slices.Collect(maps.Values(s.disks))}
	if k.machineSyncs.Count() != s.machineSyncs { // the container ran for a moment without its counter
		f.syncDisks()
	}
	s.stopSyncs = f.start()
	return nil
}

// SawSyncs reports whether a container has made such a call.
func (k *diskServer) SawSyncs(context.Context) (bool, error) { return k.sawSyncs.Load(), nil }

// A syncFollower syncs the disks of a container after each of its calls.
type syncFollower struct {
	calls  *synccalls.Counter
	disks  []*powerfs.Disk
	found  *atomic.Bool // set at the first call
	seen   uint64
	recent bool // the previous poll saw a call, whose mapped pages may reach the disks only after it has returned
}

// start polls until stop is called, which polls once more.
func (f *syncFollower) start() (stop func()) {
	done := make(chan struct{})
	go func() {
		for tick := time.Tick(syncPollInterval); ; {
			select {
			case <-tick:
				f.poll()
			case <-done:
				return
			}
		}
	}()
	return func() {
		done <- struct{}{}
		f.poll()
		f.calls.Close()
	}
}

func (f *syncFollower) poll() {
	count := f.calls.Count()
	called := count != f.seen
	if called || f.recent {
		f.found.Store(true)
		f.syncDisks()
	}
	f.seen = count
	f.recent = called
}

func (f *syncFollower) syncDisks() {
	for _, d := range f.disks {
		d.SyncAll()
	}
}
