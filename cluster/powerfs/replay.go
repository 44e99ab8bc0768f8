//go:build linux

package powerfs

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"coup/cluster/disktrace"
)

// A Replay performs the entries of a trace on a Disk that is never mounted. It implements disktrace.Replay.
type Replay struct {
	disk   *Disk
	trace  *disktrace.Reader
	inodes map[uint64]*inode      // by their numbers in the trace
	hashes map[uint64]contentHash // by inode number, since the last reset
	// written has the files that are kept open for further writes, with the time of the last. Opening a file and setting
	// its time take longer than most writes.
	written map[*inode]time.Time
	began   time.Time // a little earlier, since the times of files are coarse
	failed  error
}

// maxWritten bounds the files that a replay keeps open.
const maxWritten = 32

// NewReplay returns a replay that takes over the directory dir, which holds the disk's initial content. rules must be
// those of the recorded disk.
func NewReplay(t *disktrace.Trace, dir string, rules Rules) (*Replay, error) {
	d, err := New(dir, dir+".removed", rules, nil)
	return &Replay{disk: d, trace: t.Read(0), inodes: map[uint64]*inode{}, hashes: map[uint64]contentHash{},
		written: map[*inode]time.Time{}, began: time.Now().Add(-time.Second)}, err
}

// Close removes the replay's directory.
func (r *Replay) Close() {
	_ = errors.Join(r.reset(), os.RemoveAll(r.disk.backing), os.RemoveAll(r.disk.trash)) // they are temporary
}

// advance performs the entries before a position.
func (r *Replay) advance(position int64) error {
	if position < r.trace.Position {
		return errors.New("a replay cannot go back")
	}
	for r.failed == nil && r.trace.Position < position {
		e, err := r.trace.Next()
		if err == nil && e.Kind != disktrace.Write && e.Kind != disktrace.Sync {
			err = r.closeWritten()
		}
		if err == nil {
			err = r.perform(e)
			r.backdate(e)
		}
		if err == nil && (len(r.written) == maxWritten || r.trace.Position >= position) {
			err = r.closeWritten()
		}
		if err != nil {
			r.failed = fmt.Errorf("replay the recorded file operations: %w", err)
		}
	}
	return r.failed
}

// write performs an entry of the kind Write, and leaves the file open.
func (r *Replay) write(n *inode, e disktrace.Entry) error {
	if _, open := r.written[n]; !open {
		if err := r.disk.open(n); err != nil {
			return err
		}
	}
	if r.written[n] = e.At; len(e.Data) == 0 {
		e.Data = make([]byte, e.Length)
	}
	count, err := r.disk.write(n, e.Data, e.Offset, e.Mode == 1)
	if err != nil || count < len(e.Data) {
		return errors.Join(err, errors.New("a write is incomplete"))
	}
	return nil
}

// closeWritten closes the written files, and gives them the times that they had in the run.
func (r *Replay) closeWritten() (err error) {
	for n, at := range r.written {
		r.disk.close(n)
		err = errors.Join(err, setModified(r.disk.path(n), at))
	}
	clear(r.written)
	return err
}

func (r *Replay) reset() error {
	clear(r.inodes)
	clear(r.hashes)
	return r.disk.reset()
}

// perform performs an entry. It handles those that need no known inode, and passes on the others.
func (r *Replay) perform(e disktrace.Entry) (err error) {
	d, stat := r.disk, new(syscall.Stat_t)
	at := entry{r.inodes[e.Dir], e.Name}
	if e.Dir != 0 && at.dir == nil || e.ToDir != 0 && r.inodes[e.ToDir] == nil {
		return errUnknownInode
	}
	switch e.Kind {
	case disktrace.Base:
		if err = errors.Join(r.reset(), os.RemoveAll(d.backing)); err == nil {
			err = newCopier().copyTree(d.backing, e.Name)
		}
	case disktrace.Mount:
		if err = syscall.Stat(d.backing, stat); err == nil {
			r.inodes[e.Inode] = d.rootInode(stat.Ino)
		}
	case disktrace.Lookup:
		r.inodes[e.Inode], err = d.lookup(at, stat)
	case disktrace.Create:
		r.inodes[e.Inode], err = d.create(at, newInode{mode: e.Mode, device: uint32(e.Offset), target: e.ToName,
			owner: fuse.Owner{Uid: uint32(e.Length >> 32), Gid: uint32(e.Length)}}, stat)
	case disktrace.Remove:
		err = d.remove(at)
	case disktrace.Rename:
		err = d.rename(at, entry{r.inodes[e.ToDir], e.ToName}, e.Mode)
	case disktrace.Commit:
		d.commitPrefix(min(int(e.Length), len(d.journal)))
	case disktrace.Restart:
		d.redirtyAll()
	case disktrace.Loss:
		err = r.lose(e)
	case disktrace.Reset:
		err = r.reset()
	default:
		if n := r.inodes[e.Inode]; n != nil || e.Kind == disktrace.Sync && e.Inode == 0 {
			return r.change(n, at, e)
		}
		err = errUnknownInode
	}
	return err
}

var errUnknownInode = errors.New("an entry refers to an unknown file")

// change performs an entry about an inode.
func (r *Replay) change(n *inode, at entry, e disktrace.Entry) (err error) {
	switch d := r.disk; e.Kind {
	case disktrace.Link:
		return d.link(n, at)
	case disktrace.Write:
		return r.write(n, e)
	case disktrace.Truncate:
		return d.truncate(n, e.Length)
	case disktrace.Allocate:
		return d.fallocate(n, e.Mode, e.Offset, e.Offset+e.Length)
	case disktrace.Touch:
		return d.change(n, func(*content) error { return nil })
	case disktrace.Attributes:
		var a attributes
		if _, err = binary.Decode(e.Data, binary.LittleEndian, &a); err == nil {
			err = d.setAttributes(n, a)
		}
	case disktrace.SetXattr, disktrace.RemoveXattr:
		return d.changeXattr(n, e)
	case disktrace.Sync:
		if e.Mode == forcedSync {
			d.finishForcedWrite(n)
		} else {
			d.finishSync(n, e.Mode == 1)
		}
	case disktrace.FailedSync:
		if d.dirty[n] {
			n.content.fail()
		}
	case disktrace.Flush:
		d.flushOnClose(n)
	case disktrace.WriteBack:
		if d.dirty[n] {
			d.writeBack(n)
		}
	case disktrace.Drop:
		n.forgotten = true
		d.unpin(n)
		delete(r.inodes, e.Inode)
	default:
		err = fmt.Errorf("an entry has the unknown kind %d", e.Kind)
	}
	return err
}

// recordedDraws is a source of the random numbers in a drawLog.
type recordedDraws []byte

func (r *recordedDraws) Uint64() uint64 {
	if len(*r) == 0 {
		return math.MaxUint64
	}
	number := binary.LittleEndian.Uint64(*r)
	*r = (*r)[8:]
	return number
}

// lose repeats a power loss. If the result differed from that of the run, later entries would produce states that the
// node never had.
func (r *Replay) lose(e disktrace.Entry) error {
	var chance *rand.Rand
	if e.Mode&lossByChance != 0 {
		chance = rand.New(new(recordedDraws(e.Data)))
	}
	if n := r.inodes[e.Inode]; n != nil {
		r.disk.torn = n.number
	} else if e.Mode&lossInSync != 0 {
		r.disk.torn = math.MaxUint64
	}
	if _, err := r.disk.undo(chance); err != nil {
		return err
	}
	if r.disk.effects != uint64(e.Offset) {
		return errors.New("a power loss had another result than in the run")
	}
	return r.reset()
}
