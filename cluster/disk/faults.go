package disk

import (
	"context"
	"path"
	"sync"
	"syscall"
	"time"

	"coup/cluster"
)

// Faults holds the active faults of a node's disk and counts their effects. It is safe for concurrent use.
type Faults struct {
	mu       sync.Mutex
	now      cluster.DiskFaults
	changed  chan struct{} // closed when now changes
	counts   cluster.DiskCounts
	power    context.Context // canceled by Off
	cutPower context.CancelFunc
}

// NewFaults returns the state of a disk that is powered on and has no faults.
func NewFaults() *Faults {
	f := &Faults{changed: make(chan struct{})}
	f.On()
	return f
}

// copied returns f with its own copy of Room, which writes decrement.
func copied(f cluster.DiskFaults) cluster.DiskFaults {
	if f.Room != nil {
		f.Room = new(*f.Room)
	}
	return f
}

// Break replaces all active faults, and releases any delayed calls.
func (f *Faults) Break(now cluster.DiskFaults) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.set(now)
}

// Off prepares for a power loss. It releases all delayed calls, and no fsync succeeds until On is called.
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

// Report returns the active faults and the counters.
func (f *Faults) Report() cluster.DiskReport {
	f.mu.Lock()
	defer f.mu.Unlock()
	return cluster.DiskReport{Faults: copied(f.now), Counts: f.counts}
}

// Read returns the error with which a read must fail, or 0 if it may proceed.
func (f *Faults) Read() syscall.Errno {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.now.ReadFails {
		return 0
	}
	f.counts.ReadsFailed++
	return syscall.EIO
}

// Bounded reports whether the disk's free space is limited.
func (f *Faults) Bounded() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.now.Room != nil
}

// Write applies the faults to a write of length bytes that extends the file by grows bytes. It returns how many bytes
// may be written.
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

// PowerGoes is the result of an fsync that a power loss interrupts, as opposed to one that the disk fails. A process
// that is still alive must be given EIO instead.
const PowerGoes = syscall.EINTR

// Sync applies the faults to an fsync of file: it waits for any delay, and returns the error with which the call must
// fail, or 0. If the fsync has data to write and is chosen for a torn write, Sync calls tear and blocks until the
// faults change.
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
