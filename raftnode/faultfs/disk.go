package faultfs

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"coup/internal/faultspec"
)

// Faults describes the faults of a disk. The zero value is a healthy disk.
type Faults = faultspec.DiskFaults

// Counts counts disk operations since the node started.
type Counts = faultspec.DiskCounts

// A Disk injects faults into an FS while it is in use. It is safe for concurrent use.
type Disk struct {
	end func(torn string)
	// before, if not nil, is called before each fsync of a file with unsynced data.
	before func()

	mu      sync.Mutex
	faults  Faults
	changed chan struct{} // closed when faults change
	counts  Counts
}

// Before registers f to be called before each fsync of a file with unsynced data, on the goroutine that performs it.
// Call Before before the disk is used.
func (d *Disk) Before(f func()) { d.before = f }

// Break replaces the active faults with f.
func (d *Disk) Break(f Faults) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f.Room != nil {
		room := *f.Room // copy it, because it is decremented
		f.Room = &room
	}
	d.faults = f
	close(d.changed)
	d.changed = make(chan struct{})
}

// Report returns the active faults, including the remaining space, and the operation counts.
func (d *Disk) Report() (Faults, Counts) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.faults
	if f.Room != nil {
		room := *f.Room
		f.Room = &room
	}
	return f, d.counts
}

// sync performs an fsync of the named file, subject to the active faults. full makes the file's content durable. n is
// nil for a directory.
func (d *Disk) sync(name string, n *inode, full func() error) error {
	if d == nil {
		return full()
	}
	d.delay()
	if d.before != nil && n != nil && n.isDirty() {
		d.before()
	}
	if _, err := d.attempt(syncing, name, 0); err != nil {
		if n != nil {
			n.loseDirtyPages()
		}
		return err
	}
	d.mu.Lock()
	tear := d.faults.Tear
	d.mu.Unlock()
	if tear != nil && n != nil && n.isDirty() {
		kept, of, err := n.tear(rand.New(rand.NewPCG(*tear, 0)))
		if err != nil {
			return err
		}
		d.end(fmt.Sprintf("faultfs: injected: torn write: %d of %d bytes of %s became durable", kept, of, name))
		return fmt.Errorf("faultfs: injected: torn write of %s: %w", name, syscall.EIO)
	}
	err := full()
	if err == nil {
		d.mu.Lock()
		d.counts.Syncs++
		d.mu.Unlock()
	}
	return err
}

// delay blocks for the injected fsync latency, or until the faults change.
func (d *Disk) delay() {
	d.mu.Lock()
	takes, changed := d.faults.SyncTakes, d.changed
	if takes > 0 {
		d.counts.SyncsDelayed++
		d.counts.SyncsWaiting++
	}
	d.mu.Unlock()
	if takes <= 0 {
		return
	}
	timer := time.NewTimer(takes)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-changed:
	}
	d.mu.Lock()
	d.counts.SyncsWaiting--
	d.mu.Unlock()
}

// An operation is a kind of disk access.
type operation string

const (
	reading operation = "read of"
	writing operation = "write to"
	making  operation = "making"
	syncing operation = "fsync of"
)

// attempt applies the active faults to an operation on size bytes. It returns how many bytes succeed, and an error if
// the operation fails. All injected I/O errors, except torn writes, originate here.
func (d *Disk) attempt(op operation, name string, size int) (done int, err error) {
	if d == nil {
		return size, nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	broken, failed := d.faults.WriteFails, &d.counts.WritesFailed
	switch op {
	case reading:
		broken, failed = d.faults.ReadFails, &d.counts.ReadsFailed
	case syncing:
		broken, failed = d.faults.SyncFails, &d.counts.SyncsFailed
	}
	why, room := syscall.EIO, d.faults.Room
	switch {
	case broken:
		*failed++
	case room == nil || op == reading || op == syncing:
		return size, nil
	default:
		done, why = int(min(max(*room, 0), int64(size))), syscall.ENOSPC
		*room -= int64(done)
		if done == size && (op != making || *room > 0) {
			return done, nil
		}
		d.counts.BytesRefused += uint64(size - done)
	}
	return done, fmt.Errorf("faultfs: injected: %s %s: %w", op, name, why)
}
