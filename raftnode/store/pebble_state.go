package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"coup/raftnode/fsm"
)

// A table is one generation of the state, stored in the same database as the log. Its commits are not synced.
type table struct {
	store      *pebbleStore
	generation uint64
	prefix     []byte
	key        []byte // scratch buffer for the key being read or written
	bulk       *bulk  // set from Fresh until Adopt; otherwise nil
}

var _ fsm.Table = (*table)(nil)

// State implements Pebble.
func (p *pebbleStore) State() (fsm.Table, error) {
	if _, err := p.known(); err != nil {
		return nil, err
	}
	return p.table(p.content.state), nil
}

func (p *pebbleStore) table(generation uint64) *table {
	return &table{store: p, generation: generation, prefix: keyOfRow(generation, nil)}
}

func (t *table) Get(key []byte, use func(value []byte)) (bool, error) {
	if err := t.settle(); err != nil {
		return false, err
	}
	t.key = append(append(t.key[:0], t.prefix...), key...)
	value, closer, err := t.store.db.Get(t.key)
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, t.store.explain("the state", fmt.Errorf("store: reading the state: %w", err))
	}
	use(value)
	return true, closer.Close()
}

// settle makes all committed changes readable.
func (t *table) settle() error {
	p := t.store
	if err := p.usable(); err != nil {
		return err
	}
	if err := t.bulk.settle(); err != nil {
		p.failed = fmt.Errorf("store: writing a table: %w", err)
		return p.failed
	}
	return nil
}

// Commit implements fsm.Table. The next synced write makes the changes durable.
func (t *table) Commit(changes []fsm.Change) error {
	if t.bulk != nil && t.bulk.takes(t.size(changes)) {
		return t.fillBulk(changes)
	}
	return t.commit("committing the state", t.size(changes), func(b *pebble.Batch) error { return t.fill(b, changes) })
}

// size estimates the size in bytes of a batch that holds changes.
func (t *table) size(changes []fsm.Change) int {
	size := 128
	for i := range changes {
		size += 16 + len(t.prefix) + len(changes[i].Key) + len(changes[i].Value)
	}
	return size
}

func (t *table) commit(doing string, size int, fill func(*pebble.Batch) error) error {
	p := t.store
	if err := p.usable(); err != nil {
		return err
	}
	if err := p.apply(size, fill); err != nil {
		p.failed = fmt.Errorf("store: %s: %w", doing, err)
		return p.failed
	}
	return nil
}

// fillBulk implements Commit for a table that has not been adopted yet.
func (t *table) fillBulk(changes []fsm.Change) error {
	p := t.store
	if err := p.usable(); err != nil {
		return err
	}
	slices.SortStableFunc(changes, func(a, b fsm.Change) int { return bytes.Compare(a.Key, b.Key) })
	for i := range changes {
		c := &changes[i]
		t.key = append(append(t.key[:0], t.prefix...), c.Key...)
		var err error
		if c.Delete {
			err = t.bulk.delete(t.key)
		} else {
			err = t.bulk.set(t.key, c.Value)
		}
		if err != nil {
			p.failed = fmt.Errorf("store: writing a table: %w", err)
			return p.failed
		}
	}
	return nil
}

func (t *table) fill(b *pebble.Batch, changes []fsm.Change) error {
	for i := range changes {
		c := &changes[i]
		if c.Delete {
			key := b.DeleteDeferred(len(t.prefix) + len(c.Key))
			copy(key.Key[copy(key.Key, t.prefix):], c.Key)
			if err := key.Finish(); err != nil {
				return err
			}
			continue
		}
		row := b.SetDeferred(len(t.prefix)+len(c.Key), len(c.Value))
		copy(row.Key[copy(row.Key, t.prefix):], c.Key)
		copy(row.Value, c.Value)
		if err := row.Finish(); err != nil {
			return err
		}
	}
	return nil
}

func (t *table) Fresh() (fsm.Table, error) {
	p := t.store
	if err := p.usable(); err != nil {
		return nil, err
	}
	if err := p.filled.abandon(); err != nil {
		p.failed = fmt.Errorf("store: dropping a table: %w", err)
		return nil, p.failed
	}
	g := &p.content.generations
	if g.lastState > g.state {
		err := t.commit("dropping a table", 64,
			func(b *pebble.Batch) error { return rowsSpan(g.state+1, g.lastState).drop(b) })
		if err != nil {
			return nil, err
		}
	}
	g.lastState = max(g.lastState, g.state) + 1
	fresh := p.table(g.lastState)
	fresh.bulk = p.newBulk()
	p.filled = fresh.bulk
	return fresh, nil
}

func (t *table) Adopt(changes []fsm.Change) error {
	before := t.store.content.state
	if t.generation != t.store.content.lastState || t.generation == before {
		return fmt.Errorf("store: cannot adopt state table %d: table %d is in use, and the last one created is %d", t.generation,
			before, t.store.content.lastState)
	}
	if err := t.settle(); err != nil {
		return err
	}
	err := t.commit("adopting a table", t.size(changes), func(b *pebble.Batch) error {
		return errors.Join(
			t.fill(b, changes),
			b.Set([]byte(keyState), binary.BigEndian.AppendUint64(nil, t.generation), nil),
			rowsSpan(before, t.generation-1).drop(b),
		)
	})
	if err == nil {
		t.store.content.state, t.store.filled, t.bulk = t.generation, nil, nil
	}
	return err
}

func (t *table) Rows(from, to []byte) (fsm.Rows, error) {
	if err := t.settle(); err != nil {
		return nil, err
	}
	o := pebble.IterOptions{LowerBound: keyOfRow(t.generation, from), UpperBound: keyOfRow(t.generation+1, nil)}
	if to != nil {
		o.UpperBound = keyOfRow(t.generation, to)
	}
	iter, err := t.store.db.NewIter(&o)
	if err != nil {
		return nil, t.store.explain("the state", fmt.Errorf("store: reading the state: %w", err))
	}
	r := &rows{store: t.store, generation: t.generation, iter: iter, move: iter.First}
	t.store.rows[r] = struct{}{}
	return r, nil
}

// rows iterates over a point-in-time view of one table.
type rows struct {
	store      *pebbleStore
	generation uint64           // the table's generation
	iter       *pebble.Iterator // nil once closed
	move       func() bool      // advances to the next row
}

func (r *rows) Next() (key, value []byte, err error) {
	if r.iter == nil {
		return nil, nil, ErrClosed
	}
	if r.move() {
		r.move = r.iter.Next
		value, err = valueAt(r.iter)
		key = r.iter.Key()[len(prefixRow)+8:]
	} else {
		err = r.iter.Error()
	}
	if err != nil {
		return nil, nil, r.store.explain("the state", fmt.Errorf("store: reading the state: %w", err))
	}
	return key, value, nil
}

func (r *rows) Seek(key []byte) {
	switch {
	case r.iter == nil:
	case key == nil:
		r.move = r.iter.First
	default:
		place := keyOfRow(r.generation, key)
		r.move = func() bool { return r.iter.SeekGE(place) }
	}
}

func (r *rows) Close() error {
	if r.iter == nil {
		return nil
	}
	iter := r.iter
	r.iter = nil
	delete(r.store.rows, r)
	return iter.Close()
}

// findTables finds the generations of the state, and marks the unreferenced ones for deletion.
func (p *pebbleStore) findTables(r *reading) (err error) {
	iter, err := p.db.NewIter(&pebble.IterOptions{LowerBound: []byte(prefixRow)})
	if err != nil {
		return p.explain("the state", fmt.Errorf("store: reading the state: %w", err))
	}
	defer func() {
		if closing := iter.Close(); closing != nil && err == nil {
			err = p.explain("the state", fmt.Errorf("store: reading the state: %w", closing))
		}
	}()
	r.lastState = r.state
	for valid := iter.First(); valid; {
		key := iter.Key()
		if len(key) < len(prefixRow)+8 || string(key[:len(prefixRow)]) != prefixRow {
			return p.corrupt("the database", "unknown key %q", key)
		}
		if !r.extent.bootstrapped {
			return p.corrupt("the base", "there is a state, but no log")
		}
		generation := binary.BigEndian.Uint64(key[len(prefixRow):])
		r.lastState = max(r.lastState, generation)
		if generation != r.state {
			r.useless = append(r.useless, rowsSpan(generation, generation))
		}
		valid = iter.SeekGE(keyOfRow(generation+1, nil))
	}
	if err := iter.Error(); err != nil {
		return p.explain("the state", fmt.Errorf("store: reading the state: %w", err))
	}
	return nil
}

func keyOfRow(generation uint64, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64([]byte(prefixRow), generation), key...)
}

// rowsSpan returns the key range of all rows in the generations from first to last, inclusive.
func rowsSpan(first, last uint64) span { return span{keyOfRow(first, nil), keyOfRow(last+1, nil)} }
