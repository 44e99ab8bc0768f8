//go:build linux

package powerfs

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
)

// A recorder is the part of a Disk that writes its trace. The trace has every event that changes the backing directory
// or the undo log, including those that depend on time or chance, so that a Replay goes through the same states.
type recorder struct {
	output      *disktrace.Trace // nil unless the disk is recorded
	withContent bool
	// needsBase means that the trace does not lead to the present content. Otherwise settled is the fingerprint of the
	// backing directory at the last reset.
	needsBase bool
	settled   uint64
	effects   uint64 // a checksum of what the last power loss has done to the backing directory
}

// Record makes the disk append its changes to a trace. If withContent is set, the trace begins with the disk's content,
// and follows changes that others make while the disk is not mounted. It must precede Serve.
func (d *Disk) Record(t *disktrace.Trace, withContent bool) {
	d.output, d.withContent, d.needsBase = t, withContent, withContent
}

// trace appends an entry about an inode, which may be nil.
func (d *Disk) trace(e disktrace.Entry, n *inode) {
	if d.output == nil {
		return
	}
	if n != nil {
		e.Inode = n.generation
	}
	d.output.Append(e)
}

// traceChange appends an entry for a call on n that has returned err.
func (d *Disk) traceChange(e disktrace.Entry, op crashpoint.Op, n *inode, err error) {
	switch {
	case d.output == nil:
	case err == nil:
		e.Call.Op, e.Call.Path = op, n.name()
		d.trace(e, n)
	case n.content != nil:
		d.trace(disktrace.Entry{Kind: disktrace.Touch}, n)
	}
}

func (d *Disk) traceWrite(n *inode, data []byte, offset int64, direct bool, err error) {
	if d.output == nil {
		return
	}
	e := disktrace.Entry{Kind: disktrace.Write, Offset: offset, Length: int64(len(data)), Mode: bit(direct)}
	if !allZero(data) { // many programs fill their logs in advance
		e.Data = data
	}
	d.traceChange(e, crashpoint.Write, n, err)
}

func (d *Disk) traceSync(n *inode, mode uint32) {
	e := disktrace.Entry{Kind: disktrace.Sync, Mode: mode}
	switch {
	case d.output == nil:
	case n == nil:
		e.Call.SavesNames = true
		d.trace(e, nil)
	case n.isDir():
		e.Call.SavesNames = true
		d.traceChange(e, crashpoint.SyncDir, n, nil)
	default:
		e.Call.SavesNames = d.dirty[n] && !d.rules.POSIX && n.content.allocates()
		d.traceChange(e, crashpoint.Fsync, n, nil)
	}
}

func bit(set bool) uint32 {
	if set {
		return 1
	}
	return 0
}

func allZero(data []byte) bool {
	for page := range slices.Chunk(data, pageSize) {
		if !bytes.Equal(page, zeroPage[:len(page)]) {
			return false
		}
	}
	return true
}

// name returns a path of the inode, as Call.Path has it.
func (n *inode) name() string {
	switch {
	case n.root:
		return "."
	case len(n.links) == 0:
		return ""
	}
	return n.links[0].path()
}

// path returns the path of the entry, relative to the data directory.
func (e entry) path() string {
	if e.dir.root {
		return e.name
	}
	return e.dir.name() + "/" + e.name
}

// The flags in the Mode of an entry of the kind Loss. Its Inode is the torn file, its Data has the random numbers that
// were drawn, and its Offset is the checksum of the effects.
const (
	lossByChance = 1 << iota
	lossInSync
)

// drawLog is a source of random numbers that keeps those that it passes on.
type drawLog struct {
	source rand.Source
	drawn  []byte
}

func (l *drawLog) Uint64() uint64 {
	number := l.source.Uint64()
	l.drawn = binary.LittleEndian.AppendUint64(l.drawn, number)
	return number
}

// traceLoss is undo, with an entry in the trace.
func (d *Disk) traceLoss(chance *rand.Rand) (cluster.LostData, error) {
	e, draws := disktrace.Entry{Kind: disktrace.Loss, Mode: lossInSync * bit(d.torn != 0)}, &drawLog{source: chance}
	if chance != nil {
		chance, e.Mode = rand.New(draws), e.Mode|lossByChance
	}
	lost, err := d.undo(chance)
	e.Data, e.Offset = draws.drawn, int64(d.effects)
	d.trace(e, d.inodes[d.torn])
	return lost, err
}

// noteEffect adds to the checksum by which a Replay verifies that it has repeated a power loss exactly.
func (d *Disk) noteEffect(data []byte, a, b int64) {
	if data != nil || a != b { // a size that stays as it is has no effect
		d.effects = maphash.Comparable(disktrace.Seed,
			[...]uint64{d.effects, maphash.Bytes(disktrace.Seed, data), uint64(a), uint64(b)})
	}
}

func (d *Disk) traceReset() {
	if d.trace(disktrace.Entry{Kind: disktrace.Reset}, nil); d.withContent {
		d.settled = fingerprint(d.backing)
	}
}

// traceBase adds the content of the disk to the trace, if something else has changed it since the last mount.
func (d *Disk) traceBase() {
	if !d.withContent || len(d.inodes) > 0 || !d.needsBase && d.settled == fingerprint(d.backing) {
		return
	}
	d.needsBase = false
	d.output.AppendBase(func(dir string) (int64, error) {
		c := newCopier()
		err := c.copyTree(dir, d.backing)
		return c.bytes, err
	})
}

// fingerprint returns a hash that changes whenever a file under a directory does.
func fingerprint(dir string) (sum uint64) {
	_ = filepath.WalkDir(dir+"/.", func(path string, _ fs.DirEntry, _ error) error {
		var stat syscall.Stat_t
		_ = syscall.Lstat(path, &stat) // a file that is gone changes the hash too
		sum += maphash.Comparable(disktrace.Seed, [...]int64{int64(stat.Ino), stat.Size, stat.Ctim.Nano()})
		return nil
	})
	return sum
}
