package sim

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/tidwall/btree"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

// A stateTable is the state machine's table on a node that uses Pebble. The process reads from an in-memory copy,
// initialized from the data that survived the last crash in the disk's database. Each commit is an unsynced write to
// the simulated disk, and reaches that database in order with the log writes.
type stateTable struct {
	disk *disk
	live btree.Map[string, []byte]
	// beneath is the corresponding table in the disk's database. It is nil until the first write, which sets it to the
	// database's current table.
	beneath fsm.Table
}

var _ fsm.Table = (*stateTable)(nil)

// state returns the table that a process starts with, or nil if the node keeps its state in memory.
func (d *disk) state() (fsm.Table, error) {
	if d.database == nil {
		return nil, nil
	}
	t := &stateTable{disk: d}
	return t, d.database.read(func(key string, value []byte) { t.live.Set(key, value) })
}

// write journals an operation that is later applied to the table in the disk's database.
func (t *stateTable) write(do func(beneath fsm.Table) error) error {
	return t.disk.write(write{kind: writeContent, name: stateWrite, other: func(s store.Store) (err error) {
		database, ok := s.(store.Pebble)
		if !ok {
			return nil
		}
		if t.beneath == nil {
			if t.beneath, err = database.State(); err != nil {
				return err
			}
		}
		return do(t.beneath)
	}}, false)
}

// stateWrite is the name of a write to the state table. Arm cannot target it.
const stateWrite = "state"

func (t *stateTable) Get(key []byte, use func(value []byte)) (bool, error) {
	value, found := t.live.Get(string(key))
	if found {
		use(value)
	}
	return found, nil
}

func (t *stateTable) Rows(from, to []byte) (fsm.Rows, error) {
	r := &stateRows{rows: t.live.Copy().Iter(), from: string(from), to: to}
	r.Seek(nil)
	return r, nil
}

// stateRows iterates over a point-in-time copy of a table.
type stateRows struct {
	rows btree.MapIter[string, []byte]
	from string
	to   []byte // nil for no bound
	move func() bool
}

func (r *stateRows) Next() (key, value []byte, err error) {
	if !r.move() || r.to != nil && r.rows.Key() >= string(r.to) {
		r.move = func() bool { return false }
		return nil, nil, nil
	}
	r.move = r.rows.Next
	return []byte(r.rows.Key()), r.rows.Value(), nil
}

func (r *stateRows) Seek(key []byte) {
	at := max(r.from, string(key))
	r.move = func() bool { return r.rows.Seek(at) }
}

func (r *stateRows) Close() error { return nil }

func (t *stateTable) Commit(changes []fsm.Change) error {
	return t.change(changes, fsm.Table.Commit)
}

func (t *stateTable) Fresh() (fsm.Table, error) {
	fresh := &stateTable{disk: t.disk}
	return fresh, t.write(func(beneath fsm.Table) (err error) {
		fresh.beneath, err = beneath.Fresh()
		return err
	})
}

func (t *stateTable) Adopt(changes []fsm.Change) error {
	return t.change(changes, fsm.Table.Adopt)
}

// change applies changes to the in-memory copy immediately, and journals them for the disk's database.
func (t *stateTable) change(changes []fsm.Change, do func(fsm.Table, []fsm.Change) error) error {
	kept := clone(changes)
	if err := t.write(func(beneath fsm.Table) error { return do(beneath, kept) }); err != nil {
		return err
	}
	for _, c := range kept {
		if c.Delete {
			t.live.Delete(string(c.Key))
		} else {
			t.live.Set(string(c.Key), c.Value)
		}
	}
	return nil
}

func clone(changes []fsm.Change) []fsm.Change {
	cloned := make([]fsm.Change, len(changes))
	for i, c := range changes {
		cloned[i] = fsm.Change{Key: bytes.Clone(c.Key), Value: bytes.Clone(c.Value), Delete: c.Delete}
	}
	return cloned
}

// read calls set for each row of the state table that survived the last crash.
func (d *database) read(set func(key string, value []byte)) error {
	if err := d.open(); err != nil {
		return err
	}
	table, err := d.store.State()
	if err != nil {
		return err
	}
	rows, err := table.Rows(nil, nil)
	if err != nil {
		return err
	}
	for {
		key, value, err := rows.Next()
		if key == nil || err != nil {
			return errors.Join(err, rows.Close())
		}
		set(string(key), bytes.Clone(value))
	}
}

// firstLevel returns the state machine level before the first entry. A scenario specifies it, because the scenario's
// entry and chunk counts depend on it.
func (w *World) firstLevel() uint64 {
	if w.hand != nil {
		return uint64(w.options.settings.Level)
	}
	return fsm.LatestLevel
}

// checkState checks the state in the database against the log. It must equal the result of applying the log up to some
// index no greater than last.
func (d *database) checkState(left store.Pebble, last uint64) error {
	table, err := left.State()
	if err != nil {
		return err
	}
	found, err := fsm.Open(table)
	if err != nil {
		return err
	}
	if found.Applied() > last {
		return fmt.Errorf("its state is at entry %d after a power loss, but its log ends at %d", found.Applied(), last)
	}
	if found.Applied() == 0 {
		found.BeginAt(d.level) // as a node does when it opens the table
	}
	if d.want == nil || d.want.Applied() > found.Applied() {
		d.want = fsm.NewKV()
		d.want.Remember(d.memory)
		d.want.BeginAt(d.level)
	}
	for index := d.want.Applied() + 1; index <= found.Applied(); index++ {
		switch e, known := d.applied[index]; {
		case !known:
			return fmt.Errorf("its state is at entry %d after a power loss, but no node has applied entry %d",
				found.Applied(), index)
		case e.Type == raft.EntryCommand:
			_, err = d.want.Apply(index, e.Data)
		default:
			err = d.want.Skip(index)
		}
		if err != nil {
			return err
		}
	}
	a, err := wholeState(d.want)
	if err != nil {
		return err
	}
	b, err := wholeState(found)
	if err != nil {
		return err
	}
	if !bytes.Equal(a, b) {
		return fmt.Errorf("its state at entry %d does not match the log after a power loss", found.Applied())
	}
	return nil
}

// wholeState returns the serialized snapshot of a state machine.
func wholeState(s *fsm.KV) (whole []byte, err error) {
	shot, err := s.Snapshot()
	if err != nil {
		return nil, err
	}
	for {
		piece, done, err := shot.Next(1 << 20)
		if err != nil {
			return nil, err
		}
		whole = append(whole, piece...)
		if done {
			return whole, shot.Close()
		}
	}
}
