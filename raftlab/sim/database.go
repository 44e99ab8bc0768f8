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

// A database is a Pebble store that mirrors a simulated disk. It receives the same writes and must have the same
// contents after every crash. It also holds the state machine's table, from which the next process starts.
type database struct {
	dice  dice
	files *faultfs.Memory // while the store is closed, as the last crash left them
	marks int             // bytes of entries between two log marks
	store store.Pebble    // nil from a crash until the next process reads its state
	// some is the percentage of unsynced data that survives a partial power loss. Pebble selects that data in map
	// iteration order, so some is 0 under manual control, where a scenario must be deterministic.
	some int

	applied map[uint64]raft.Entry // entries applied by any node, by index
	level   uint64                // state machine level before the first entry
	loose   bool                  // the last write was snapshot content, possibly unsynced
	memory  fsm.Memory            // the state machine's retention limits
	want    *fsm.KV               // expected state, replayed from the log at the last check
	owed    *store.Memory         // expected contents at the next open; nil once checked

	mu sync.Mutex // guards tear against Pebble's own goroutines
	// tear, if not nil, is called before each file sync.
	tear func()
}

// newDatabase returns an empty database. Except under manual control, it returns nil for a random half of the nodes.
// Those nodes keep everything in memory, so the invariants compare the results of the two implementations.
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
func openStore(files vfs.FS, adjustments ...store.Adjustment) (store.Pebble, error) {
	return store.OpenPebble("/data", files, nil, append(adjustments, store.Small)...)
}

// open opens the store if necessary. After a crash, it also checks the store's contents.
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
	return d.checkRecovered(d.store, owed, nil)
}

// close closes the store, if it is open.
func (d *database) close() {
	if d.store != nil {
		_ = d.store.Close() // the files are in memory and are never read again
		d.store = nil
	}
}

// image returns a copy of the files after a power loss that preserves the given percentage of unsynced data.
func (d *database) image(unsyncedPercent int) *faultfs.Memory {
	return d.files.CrashClone(vfs.CrashCloneCfg{
		UnsyncedDataPercent: unsyncedPercent, RNG: rand.New(rand.NewPCG(d.dice.next(), 0)),
	})
}

// applyWrite applies a write to the store. A write with several parts must either need only one sync or remain atomic
// if power is lost at the second. applyWrite tests that on every such write, because random crashes hit them too
// rarely.
func (d *database) applyWrite(before *store.Memory, x *write) error {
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

// crash simulates a power loss during the write next, or between writes if next is nil. Beforehand the store must hold
// exactly the contents of before. Afterward it must hold those contents, with or without the write.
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
		// A state write has no sync at which power could be lost, but it may survive the power loss.
		if err := next.do(d.store); err != nil {
			return fmt.Errorf("it rejects a write: %w", err)
		}
		next = nil
	}
	if next == nil {
		left := d.image(pick(&d.dice, 0, 0, 0, d.some, 100)) // losing everything exposes the most bugs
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

// A wasteError reports that a store retains unreferenced data.
type wasteError struct{ parts int }

func (e *wasteError) Error() string {
	return fmt.Sprintf("it keeps %d snapshots, tables or parts of them that are no longer referenced", e.parts)
}

// sync syncs received snapshot chunks, which the node itself does not sync. The simulated disk kept them, so the store
// must keep them too.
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

// tearing applies a write to the store and simulates a power loss at its at-th sync. It returns the files after the
// power loss as torn, or nil if the write has fewer syncs. The result after is before with the write applied. If before
// rejects the write, both results are nil and the store is unchanged.
func (d *database) tearing(before *store.Memory, x *write, at, unsyncedPercent int) (torn *faultfs.Memory,
	after *store.Memory, err error) {
	// A clone drops the snapshot in progress, so writes that continue a snapshot cannot be checked.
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
		return nil, nil, fmt.Errorf("it rejects a write: %w", err)
	}
	return torn, after, nil
}

// judgeTorn checks the files left by a simulated power loss. No process continues from them.
func (d *database) judgeTorn(torn *faultfs.Memory, before, after *store.Memory) error {
	left, err := openStore(torn, store.ReadOnly)
	if err != nil {
		return fmt.Errorf("it does not open after a power loss: %w", err)
	}
	defer func() { _ = left.Close() }() // the files are in memory and are never read again
	return d.checkRecovered(left, before, after)
}

// checkRecovered checks that a store, after a power loss, matches the state either before or after the interrupted
// write. If no write was in progress, after is nil.
func (d *database) checkRecovered(left store.Pebble, before, after *store.Memory) error {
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

// watch arranges for tear to be called at each sync. A nil tear removes the hook.
func (d *database) watch(tear func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tear = tear
}

// content is the contents of a store, in comparable form.
type content struct {
	state   raft.State
	entries []raft.Entry
	chunks  []raft.Chunk
}

// differs describes how c differs from the contents that were written.
func (c content) differs(written content) string {
	is, was := c.state, written.state
	switch {
	case is.HardState != was.HardState:
		return fmt.Sprintf("its term is %d and its vote %q after a power loss; %d and %q were written",
			is.HardState.Term, is.HardState.Vote, was.HardState.Term, was.HardState.Vote)
	case is.Last != was.Last || is.Base.Index != was.Base.Index:
		return fmt.Sprintf("its log has entries %d to %d after a power loss; %d to %d were written",
			is.Base.Index+1, is.Last, was.Base.Index+1, was.Last)
	case is.Snapshot.Index != was.Snapshot.Index:
		return fmt.Sprintf("its snapshot ends at entry %d after a power loss; one to %d was written",
			is.Snapshot.Index, was.Snapshot.Index)
	}
	return "entries or chunks differ from what was written after a power loss"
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
