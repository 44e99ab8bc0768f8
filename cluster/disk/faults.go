package disk

import (
	"context"
	"path"
	"sync"
	"syscall"
	"time"

	"coup/cluster"
)

// Faults are what a node's disk does wrong now, and what it did. Safe for concurrent use.
type Faults struct {
	mu       sync.Mutex
	now      cluster.DiskFaults
	changed  chan struct{} // closed when now changes
	counts   cluster.DiskCounts
	power    context.Context // canceled by Off
	cutPower context.CancelFunc
}

// NewFaults are none.
func NewFaults() *Faults {
	f := &Faults{changed: make(chan struct{})}
	f.On()
	return f
}

// copied has room of its own, which writes go on taking.
func copied(f cluster.DiskFaults) cluster.DiskFaults {
	if f.Room != nil {
		f.Room = new(*f.Room)
	}
	return f
}

// Break replaces all faults. Whoever waits for a delay goes on.
func (f *Faults) Break(now cluster.DiskFaults) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set(now)
}

// Off lets everything go that waits, and nothing will be durable any more: the power is about to go.
func (f *Faults) Off() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cutPower()
	f.set(cluster.DiskFaults{})
}

// On restores the power and clears all faults, for the node's next start.
func (f *Faults) On() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.power == nil || f.power.Err() != nil {
		f.power, f.cutPower = context.WithCancel(context.Background())
	}
	f.set(cluster.DiskFaults{})
}

// Power returns a context that Off cancels.
func (f *Faults) Power() context.Context {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.power
}

// CountChange counts a call that changes the disk.
func (f *Faults) CountChange() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts.Changes++
}

// set replaces the faults. f.mu must be held.
func (f *Faults) set(now cluster.DiskFaults) {
	f.now = copied(now)
	close(f.changed)
	f.changed = make(chan struct{})
}

// Report is which faults are in force, and what the disk did.
func (f *Faults) Report() cluster.DiskReport {
	f.mu.Lock()
	defer f.mu.Unlock()
	return cluster.DiskReport{Faults: copied(f.now), Counts: f.counts}
}

// Read returns why nothing can be read; 0 if it can.
func (f *Faults) Read() syscall.Errno {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.now.ReadFails {
		return 0
	}
	f.counts.ReadsFailed++
	return syscall.EIO
}

// Bounded reports whether the disk takes only so many more bytes.
func (f *Faults) Bounded() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now.Room != nil
}

// Write returns how much is done of a write of that many bytes, by which the file grows.
func (f *Faults) Write(length, grows int64) (done int64, errno syscall.Errno) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.now.WriteFails {
		f.counts.WritesFailed++
		return 0, syscall.EIO
	}
	if f.now.Room == nil || grows <= 0 {
		return length, 0
	}
	missing := max(0, grows-*f.now.Room)
	*f.now.Room = max(0, *f.now.Room-grows)
	f.counts.BytesRefused += uint64(missing)
	if missing > 0 && length <= missing {
		return 0, syscall.ENOSPC
	}
	return length - missing, 0
}

// PowerGoes is the end of an fsync during which the power goes: the disk has refused nothing. Whoever is left for a
// moment is to be told EIO.
const PowerGoes = syscall.EINTR

// Sync waits as long as an fsync takes, and tells whether it fails. One that has written something may be torn.
func (f *Faults) Sync(file string, written bool, tear func(seed uint64)) syscall.Errno {
	f.mu.Lock()
	defer f.mu.Unlock()
	seed := f.now.Tear
	if named, _ := path.Match(f.now.TearFile, path.Base(file)); !written || !named && f.now.TearFile != "" {
		seed = nil
	}
	if seed != nil && f.now.TearAfter > 0 {
		f.now.TearAfter--
	} else if seed != nil {
		f.now.Tear = nil
		changed := f.changed
		f.mu.Unlock()
		tear(*seed)
		<-changed
		f.mu.Lock()
	}
	if takes := f.now.SyncTakes; takes > 0 {
		f.counts.SyncsDelayed++
		f.counts.SyncsWaiting++
		changed := f.changed
		f.mu.Unlock()
		delay := time.NewTimer(takes)
		select {
		case <-delay.C:
		case <-changed:
			delay.Stop()
		}
		f.mu.Lock()
		f.counts.SyncsWaiting--
	}
	if f.power.Err() != nil {
		return PowerGoes
	}
	if f.now.SyncFails {
		f.counts.SyncsFailed++
		return syscall.EIO
	}
	f.counts.Syncs++
	return 0
}
