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

// Disk breaks the disk beneath an FS while that is in use. Safe for concurrent use.
type Disk struct {
	end func(torn string)
	// before, unless nil, is called before an fsync that has something to do, which waits for it to return.
	before func()

	mu      sync.Mutex
	faults  Faults
	changed chan struct{} // closed when faults change
	counts  Counts
}

// Before has f called before each fsync that has something to do, by the goroutine that asks for it and waits. It must
// be said before the disk is used.
func (d *Disk) Before(f func()) { d.before = f }

// Break sets all that is wrong from now on, in place of what was.
func (d *Disk) Break(f Faults) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f.Room != nil {
		room := *f.Room // counts down
		f.Room = &room
	}
	d.faults = f
	close(d.changed)
	d.changed = make(chan struct{})
}

// Report tells what is wrong now, with the room that is left, and what was done so far.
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

// sync does what an fsync of the named file comes to; full makes its content durable. A file that has no content of its
// own, as a directory, has no inode.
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
			n.forsake()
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

// delay waits until an fsync may begin.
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

// operation is what a disk is asked to do with a file.
type operation string

const (
	reading operation = "read of"
	writing operation = "write to"
	making  operation = "making"
	syncing operation = "fsync of"
)

// attempt tells how many of size bytes the disk takes or gives, and why not all: everything that it refuses, it refuses
// here.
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
