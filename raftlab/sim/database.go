package sim

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"coup/raftnode/faultfs"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

// database is a Pebble store that is given what a disk is given, and must come out of every crash with what
// the disk comes out with. Along with the log it has the state, of which the next process begins with what the
// crash has left.
type database struct {
	dice  dice
	files *faultfs.Memory // of the store; while that is closed, as the last crash has left them
	marks int             // bytes of entries from one mark of the log to the next
	store *store.Pebble   // nil after a crash, until the next process reads its state
	// some is the percentage of unsynced data that a power failure leaves when it leaves a part. Pebble draws which part
	// in the order of a map. So it is 0 by hand, where a scenario must always end alike.
	some int

	applied map[uint64]raft.Entry // by all nodes
	level   uint64                // of the state before the first entry
	loose   bool                  // the last write was of a snapshot's content, which nobody need have synced
	memory  fsm.Memory            // of the state
	want    *fsm.KV               // what the log leads to, as far as the last crash had it
	owed    *store.Memory         // what the store must hold when it opens next; nil where that was judged

	mu sync.Mutex // for Pebble's own goroutines
	// tear, if not nil, is called when a file is about to be synced.
	tear func()
}

// newDatabase makes an empty one; none for half of the nodes that nobody drives by hand. These keep all in memory, and
// the invariants compare what both kinds of nodes come to.
func newDatabase(w *World, n *node) *database {
	d := &database{dice: newDice(w.options.Seed, "database of "+string(n.id)), files: faultfs.NewMemory(),
		applied: w.applied, level: w.firstLevel(), memory: w.operators.memory}
	if d.dice.below(2) == 0 && w.hand == nil {
		return nil
	}
	if w.hand == nil {
		d.some = 50
	}
	d.marks = pick(&d.dice, 1, 500, 1<<20)
	return d
}

// openStore opens the store of a node.
func openStore(files vfs.FS, adjustments ...store.Adjustment) (*store.Pebble, error) {
	return store.OpenPebble("/data", files, nil, append(adjustments, store.Small)...)
}

// open opens the store, unless it is open.
func (d *database) open() (err error) {
	if d.store != nil {
		return nil
	}
	watched := errorfs.Wrap(d.files, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			d.mu.Lock()
			defer d.mu.Unlock()
			if d.tear != nil {
				d.tear()
			}
		}
		return nil
	}))
	if d.store, err = openStore(watched, store.MarkEvery(d.marks)); err != nil || d.owed == nil {
		return err
	}
	owed := d.owed
	d.owed = nil
	return d.judge(d.store, owed, nil)
}

// close closes the store, if it is open.
func (d *database) close() {
	if d.store != nil {
		_ = d.store.Close() // its files are in memory, and nobody reads them again
		d.store = nil
	}
}

// image is the files as a power failure would leave them: what is not synced is lost, or some of it.
func (d *database) image(unsyncedPercent int) *faultfs.Memory {
	return d.files.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: unsyncedPercent, RNG: rand.New(rand.NewPCG(d.dice.next(), 0)),
	})
}

// take has the store take a write. If that changes several things, it must make do with one sync, or be whole or undone
// also where the power fails at the second: crashes hit such writes too seldom.
func (d *database) take(before *store.Memory, x *write) error {
	if err := d.open(); err != nil {
		return err
	}
	if x.parted() {
		if err := d.sync(before); err != nil {
			return err
		}
		torn, after, err := d.tearing(before, x, 2, 0)
		if err != nil || torn == nil {
			return err
		}
		return d.judgeTorn(torn, before, after)
	}
	d.loose = x.kind == writeContent
	return x.do(d.store)
}

// crash has the power fail in the midst of the next write, or while nothing is written when next is nil. Before it
// the store must hold what before does, and nothing else; after it, that or what it is with the write.
func (d *database) crash(before *store.Memory, next *write) error {
	if err := d.open(); err != nil {
		return err
	}
	if useless, err := d.store.Useless(); err != nil {
		return err
	} else if useless > 0 {
		return &wasteError{useless}
	}
	if err := d.sync(before); err != nil {
		return err
	}
	if next != nil && next.name == stateWrite {
		// It waits for no sync in which the power could fail, and may outlive the failure.
		if err := next.do(d.store); err != nil {
			return fmt.Errorf("it does not take a write: %w", err)
		}
		next = nil
	}
	if next == nil {
		left := d.image(pick(&d.dice, 0, 0, 0, d.some, 100)) // most that is wrong shows where all is lost
		d.close()
		d.files, d.owed = left, before.Clone()
		return nil
	}
	left := d.image(0)
	torn, after, err := d.tearing(before, next, pick(&d.dice, 1, 1, 2), pick(&d.dice, 0, d.some, 100))
	if err != nil {
		return err
	}
	if torn == nil {
		torn = d.image(pick(&d.dice, 0, d.some, 100))
	}
	d.close()
	d.files = left
	return d.judgeTorn(torn, before, after)
}

// wasteError says that a store holds what nobody will ever read.
type wasteError struct{ parts int }

func (e *wasteError) Error() string {
	return fmt.Sprintf("it keeps %d snapshots, tables or parts of them that nothing refers to any more", e.parts)
}

// sync syncs what nobody has: chunks that were received. The disk kept them, and so must this.
func (d *database) sync(before *store.Memory) error {
	if !d.loose {
		return nil
	}
	d.loose = false
	state, err := before.Load()
	if err == nil && state.HardState != (raft.HardState{}) {
		err = d.store.Save(&state.HardState, nil)
	}
	return err
}

// tearing has the store take a write, and the power fail at one of its syncs: torn is what that leaves, nil where there
// are fewer. After is what before becomes by the write; nil where it does not take that, and nor does the store.
func (d *database) tearing(before *store.Memory, x *write, at, unsyncedPercent int) (torn *faultfs.Memory,
	after *store.Memory, err error) {
	// A clone forgets the snapshot that was being taken, so that what goes on with one cannot be judged.
	after = before.Clone()
	if x.do(after) != nil {
		return nil, nil, nil
	}
	d.watch(func() {
		if at--; at == 0 {
			torn = d.image(unsyncedPercent)
		}
	})
	err = x.do(d.store)
	d.watch(nil)
	if err != nil {
		return nil, nil, fmt.Errorf("it does not take a write: %w", err)
	}
	return torn, after, nil
}

// judgeTorn judges files on which no process goes on.
func (d *database) judgeTorn(torn *faultfs.Memory, before, after *store.Memory) error {
	left, err := openStore(torn, store.ReadOnly)
	if err != nil {
		return fmt.Errorf("it does not open after a power failure: %w", err)
	}
	defer func() { _ = left.Close() }() // its files are in memory, and nobody reads them again
	return d.judge(left, before, after)
}

// judge holds what a power failure has left to what there was before the write in which it came, or is after that.
// After is nil where nothing was written.
func (d *database) judge(left *store.Pebble, before, after *store.Memory) error {
	found, err := contentOf(left)
	if err != nil {
		return err
	}
	wanted, err := contentOf(before)
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(found, wanted) {
		if after == nil {
			return errors.New(found.differs(wanted))
		}
		if written, err := contentOf(after); err != nil || !reflect.DeepEqual(found, written) {
			return cmp.Or(err, errors.New(found.differs(wanted)))
		}
	}
	return d.checkState(left, found.state.Last)
}

// watch has tear called at each sync; nil ends that.
func (d *database) watch(tear func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tear = tear
}

// content is what a store holds.
type content struct {
	state   raft.State
	entries []raft.Entry
	chunks  []raft.Chunk
}

// differs says what of a store is not as it was written.
func (c content) differs(written content) string {
	is, was := c.state, written.state
	switch {
	case is.HardState != was.HardState:
		return fmt.Sprintf("its term is %d and its vote %q after a power failure; %d and %q were written",
			is.HardState.Term, is.HardState.Vote, was.HardState.Term, was.HardState.Vote)
	case is.Last != was.Last || is.Base.Index != was.Base.Index:
		return fmt.Sprintf("its log has entries %d to %d after a power failure; %d to %d were written",
			is.Base.Index+1, is.Last, was.Base.Index+1, was.Last)
	case is.Snapshot.Index != was.Snapshot.Index:
		return fmt.Sprintf("its snapshot ends at entry %d after a power failure; one to %d was written",
			is.Snapshot.Index, was.Snapshot.Index)
	}
	return "entries or chunks are not as they were written after a power failure"
}

func contentOf(s store.Store) (c content, err error) {
	if c.state, err = s.Load(); err != nil {
		return c, err
	}
	for next := c.state.Base.Index + 1; next <= c.state.Last; next = c.entries[len(c.entries)-1].Index + 1 {
		some, err := s.Entries(next, c.state.Last+1, 1<<30)
		if err != nil {
			return c, err
		}
		c.entries = append(c.entries, some...)
	}
	for i := range c.entries {
		if len(c.entries[i].Data) == 0 {
			c.entries[i].Data = nil
		}
	}
	for i := range c.state.Configurations {
		if len(c.state.Configurations[i].Data) == 0 {
			c.state.Configurations[i].Data = nil
		}
	}
	for number := range c.state.Snapshot.Chunks {
		chunk, err := s.Chunk(c.state.Snapshot.Index, number)
		if err != nil {
			return c, err
		}
		c.chunks = append(c.chunks, chunk)
	}
	return c, nil
}
