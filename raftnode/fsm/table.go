package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// A Table is an ordered on-disk map that stores a state. It is not safe for concurrent use. An error from any method
// except Rows.Close fails the table permanently.
type Table interface {
	// Get calls use with the value of key, and reports whether the key exists. use must not retain the value, and Get
	// does not retain key.
	Get(key []byte, use func(value []byte)) (found bool, err error)
	// Rows returns an iterator over the committed rows in the key range [from, to), in order. It is not affected by
	// later calls to Commit or Adopt. A nil key means no bound.
	Rows(from, to []byte) (Rows, error)
	// Commit applies changes atomically, and does not retain them. They need not be durable when it returns: a crash
	// may undo a suffix of the commits.
	Commit(changes []Change) error
	// Fresh creates an empty table alongside this one, and drops any earlier fresh table that was not adopted. The new
	// table does not survive a restart unless it is adopted.
	Fresh() (Table, error)
	// Adopt commits changes to a table returned by Fresh, and atomically makes it the table that a restart finds. The
	// previous table's content is dropped.
	Adopt(changes []Change) error
}

// Change sets a key to a value, or deletes it.
type Change struct {
	Key, Value []byte
	Delete     bool
}

// Rows is a seekable iterator. Use it only from its table's goroutine.
type Rows interface {
	// Next returns the next row, which is valid until the next call. A nil key marks the end.
	Next() (key, value []byte, err error)
	// Seek positions the iterator so that Next returns the first row at or after key. A nil key seeks to the start.
	Seek(key []byte)
	Close() error
}

// ErrDamagedTable means that a table does not hold a valid state.
var ErrDamagedTable = errors.New("fsm: damaged table")

// The key prefixes of a table's rows:
//   - rowCell and a key: the revision, then the value.
//   - rowState: the hash, applied index and log time. The index of the last list change follows once there has been a
//     list. From level SessionsStay on it is always present, followed by the level.
//   - rowSession and an 8-byte session ID: the session. With an 8-byte sequence number appended: a stored result.
//   - rowItem, the session ID and a list name: a list item. These rows sort after the sessions.
//   - rowOwned, the session ID and a key: the revision of an attached key.
//
// As in a snapshot, numbers without a fixed width are varints.
const (
	rowCell    = 'k'
	rowState   = 'm'
	rowSession = 's'
	rowItem    = 't'
	rowOwned   = 'u'
)

// stored connects a state to its table, and buffers the uncommitted changes.
type stored struct {
	table   Table
	cells   map[string]staged
	changes []Change // pending changes, excluding those in cells
	rows    []byte   // arena for the keys and values in changes; its length is the part in use
	key     []byte   // scratch buffer for lookups
	applied uint64   // the applied index as of the last commit
	// sessions holds the sessions modified since the last commit.
	sessions map[uint64]*unsaved
	err      error // the table's first error
}

// staged is a cell that was changed since the last commit.
type staged struct {
	cell
	deleted bool
}

// unsaved records which of a session's rows are out of date.
type unsaved struct {
	forgotten uint64   // session.forgotten when its rows were last written
	answered  []uint64 // sequence numbers of results stored since then
	relisted  []string // lists in which its item was added, changed or removed since then
	reowned   []string // keys attached or detached since then
}

func newStored(t Table) *stored {
	return &stored{table: t, cells: make(map[string]staged), sessions: make(map[uint64]*unsaved)}
}

func (s *stored) fail(err error) {
	if err != nil && s.err == nil {
		s.err = fmt.Errorf("fsm: the state's table: %w", err)
	}
}

func (s *stored) get(key string) (c cell, found bool) {
	if s.err != nil {
		return cell{}, false
	}
	if staged, changed := s.cells[key]; changed {
		return staged.cell, !staged.deleted
	}
	var damage error
	s.key = appendCellKey(s.key[:0], key)
	found, err := s.table.Get(s.key, func(row []byte) { c, damage = decodeCell(row, s.applied) })
	s.fail(errors.Join(err, damage))
	return c, found && s.err == nil
}

func (s *stored) set(key string, c cell) { s.cells[key] = staged{cell: c} }

func (s *stored) delete(key string) { s.cells[key] = staged{deleted: true} }

// touch marks a session as modified, and must be called before the modification. It returns nil for an in-memory state,
// where s is nil.
func (s *stored) touch(id uint64, c *session) *unsaved {
	if s == nil {
		return nil
	}
	if s.sessions[id] == nil {
		s.sessions[id] = &unsaved{forgotten: c.forgotten}
	}
	return s.sessions[id]
}

// relist records that a session's item in a list has changed.
func (s *stored) relist(id uint64, c *session, list string) {
	if u := s.touch(id, c); u != nil {
		u.relisted = append(u.relisted, list)
	}
}

// drop deletes the rows of a session that has ended.
func (s *stored) drop(id uint64, c *session) {
	if s.touch(id, c) == nil {
		return
	}
	s.dropForgotten(id, c)
	for _, a := range c.answers {
		s.changes = append(s.changes, Change{Key: answerKey(id, a.sequence), Delete: true})
	}
	for _, i := range c.items {
		s.relist(id, c, i.List)
	}
	for _, o := range c.owned {
		s.reown(id, c, o.key)
	}
	s.stageNamed(id, &session{})
	s.changes = append(s.changes, Change{Key: sessionKey(id), Delete: true})
	delete(s.sessions, id)
}

// mostBlind is the largest range of result rows that is deleted without first scanning for the ones that exist.
const mostBlind = 64

// dropForgotten deletes the rows of the results that a session has discarded since its rows were written.
func (s *stored) dropForgotten(id uint64, c *session) {
	had := s.sessions[id].forgotten
	if c.forgotten-had <= mostBlind {
		for sequence := had + 1; sequence <= c.forgotten && sequence != 0; sequence++ {
			s.changes = append(s.changes, Change{Key: answerKey(id, sequence), Delete: true})
		}
		return
	}
	rows, err := s.table.Rows(answerKey(id, had), append(answerKey(id, c.forgotten), 0))
	if err != nil {
		s.fail(err)
		return
	}
	for {
		key, _, err := rows.Next()
		if key == nil || err != nil {
			s.fail(errors.Join(err, rows.Close()))
			return
		}
		s.changes = append(s.changes, Change{Key: slices.Clone(key), Delete: true})
	}
}

// stageNamed stages the changed rows of a session's list items and attached keys.
func (s *stored) stageNamed(id uint64, c *session) {
	u := s.sessions[id]
	s.stageRows(rowItem, id, u.relisted, func(list string) (row []byte, found bool) {
		i, found := c.item(list)
		if found {
			row = binary.AppendUvarint(s.room(binary.MaxVarintLen64+len(c.items[i].Value)), c.items[i].Index)
			row = append(row, c.items[i].Value...)
		}
		return row, found
	})
	s.stageRows(rowOwned, id, u.reowned, func(key string) (row []byte, found bool) {
		i, found := c.owns(key)
		if found {
			row = binary.AppendUvarint(s.room(binary.MaxVarintLen64), c.owned[i].revision)
		}
		return row, found
	})
}

func (s *stored) stageRows(kind byte, id uint64, names []string, row func(name string) ([]byte, bool)) {
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		key := append(binary.BigEndian.AppendUint64(append(s.room(1+8+len(name)), kind), id), name...)
		value, found := row(name)
		s.changes = append(s.changes, Change{Key: key, Value: value, Delete: !found})
	}
}

// stage returns all changes to commit, except for the state's metadata row.
func (s *stored) stage(open orderedMap[uint64, *session]) []Change {
	for _, id := range slices.Sorted(maps.Keys(s.sessions)) {
		c, found := open.Get(id)
		if !found {
			continue // the session has ended
		}
		s.dropForgotten(id, c)
		row := s.room(4 * binary.MaxVarintLen64)
		for _, n := range [...]uint64{c.ttl, c.last, c.used, c.forgotten} {
			row = binary.AppendUvarint(row, n)
		}
		s.changes = append(s.changes, Change{Key: sessionKey(id), Value: row})
		for _, sequence := range s.sessions[id].answered {
			i, kept := c.find(sequence)
			if !kept {
				continue
			}
			a := c.answers[i]
			row := append(s.room(1+binary.MaxVarintLen64+len(a.value)), byte(a.code))
			row = binary.AppendUvarint(row, a.revision)
			s.changes = append(s.changes, Change{Key: answerKey(id, sequence), Value: append(row, a.value...)})
		}
		s.stageNamed(id, c)
	}
	for _, key := range slices.Sorted(maps.Keys(s.cells)) {
		c := s.cells[key]
		if c.deleted {
			s.changes = append(s.changes, Change{Key: appendCellKey(s.room(1+len(key)), key), Delete: true})
			continue
		}
		row := binary.AppendUvarint(s.room(binary.MaxVarintLen64+len(c.value)), c.revision)
		s.changes = append(s.changes, Change{Key: appendCellKey(s.room(1+len(key)), key), Value: append(row, c.value...)})
	}
	return s.changes
}

// room allocates an empty slice with capacity size from the arena. It is valid until the next commit, which resets the
// arena.
func (s *stored) room(size int) []byte {
	begin := len(s.rows)
	if cap(s.rows)-begin < size {
		begin = 0
		s.rows = make([]byte, 0, max(size, min(2*cap(s.rows), rowsKept), 4<<10))
	}
	s.rows = s.rows[:begin+size]
	return s.rows[begin : begin : begin+size]
}

// rowsKept is the maximum size of the arena that is kept between commits, in bytes.
const rowsKept = 256 << 10

// committed clears the buffered changes after they have been written.
func (s *stored) committed() {
	clear(s.changes)
	clear(s.cells)
	clear(s.sessions)
	s.changes, s.rows = s.changes[:0], s.rows[:0]
	if cap(s.rows) > rowsKept {
		s.rows = nil
	}
	// A map never shrinks, so replace it after a large commit.
	if cap(s.changes) > mostKept {
		s.changes, s.cells = nil, make(map[string]staged)
	}
}

// mostKept is the maximum capacity for changes that is kept between commits.
const mostKept = 4096

// Commit atomically writes everything applied since the last commit to the table: cells, sessions, hash, log time and
// applied index. It does nothing for an in-memory state. An error fails the state permanently.
func (s *KV) Commit() error {
	t := s.stored
	if t == nil || t.err == nil && s.applied == t.applied {
		return s.Err()
	}
	return s.commit(t.table.Commit)
}

// Adopt commits a state that was restored into a fresh table, and makes that table replace the previous one.
func (s *KV) Adopt() error {
	if s.stored == nil {
		return nil
	}
	return s.commit(s.stored.table.Adopt)
}

func (s *KV) commit(commit func([]Change) error) error {
	t := s.stored
	changes := append(t.stage(s.sessions.open), s.row())
	t.changes = changes
	if t.err == nil {
		t.fail(commit(changes))
	}
	if t.err != nil {
		return t.err
	}
	t.committed()
	t.applied = s.applied
	return nil
}

// Err returns the table's first error, which fails the state permanently. It is always nil for an in-memory state.
func (s *KV) Err() error {
	if s.stored == nil {
		return nil
	}
	return s.stored.err
}

// row returns the state's metadata row.
func (s *KV) row() Change {
	row := binary.LittleEndian.AppendUint64(nil, s.hash)
	row = binary.AppendUvarint(row, s.applied)
	row = binary.AppendUvarint(row, s.time)
	if changed := s.sessions.lists.changed; changed != 0 || s.level > FirstLevel {
		row = binary.AppendUvarint(row, changed) // omitted otherwise, so that versions without lists can read the row
	}
	if s.level > FirstLevel {
		row = binary.AppendUvarint(row, s.level)
	}
	return Change{Key: []byte{rowState}, Value: row}
}

// Open loads the state from a table, which may be empty. It reads everything except the cells, so its running time does
// not depend on the number of keys. A corrupt cell is detected when it is read, at the latest by the next snapshot.
// Errors wrap ErrDamagedTable or come from the table.
func Open(t Table) (*KV, error) {
	s := newStoredKV(t)
	if err := s.begin(); err != nil {
		return nil, err
	}
	return s, nil
}

// newStoredKV returns an empty state backed by t.
func newStoredKV(t Table) *KV {
	s := NewKV()
	s.stored = newStored(t)
	s.sessions.stored = s.stored
	return s
}

// begin loads the state from its table.
func (s *KV) begin() error {
	if err := s.load(); err != nil {
		return err
	}
	s.stored.committed()
	s.stored.applied, s.changes.since = s.applied, s.applied
	return s.stored.err
}

func (s *KV) load() (err error) {
	var damage error
	found, err := s.stored.table.Get([]byte{rowState}, func(row []byte) { damage = s.loadState(row) })
	if err = errors.Join(err, damage); err != nil {
		return err
	}
	rows, err := s.stored.table.Rows(nil, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for {
		key, row, err := rows.Next()
		if key == nil || err != nil {
			return err
		}
		in := reader{data: row}
		switch {
		case !found:
			in.refuse("the table has rows, but no state row")
		case key[0] == rowCell:
			rows.Seek([]byte{rowCell + 1})
			in.data = nil
		case key[0] == rowSession && len(key) == 1+8:
			s.addSession(binary.BigEndian.Uint64(key[1:]),
				&session{ttl: in.number(), last: in.number(), used: in.number(), forgotten: in.number()}, &in)
		case key[0] == rowSession && len(key) == 1+8+8:
			a := answer{sequence: binary.BigEndian.Uint64(key[9:]), code: Code(in.byte()), revision: in.number()}
			a.value = in.rest()
			s.addAnswer(binary.BigEndian.Uint64(key[1:]), a, &in)
		case key[0] == rowItem && len(key) >= 1+8:
			item := Item{List: textOf(key[9:]), Index: in.number()}
			item.Value = in.rest()
			s.addItem(binary.BigEndian.Uint64(key[1:]), item, &in)
		case key[0] == rowOwned && len(key) >= 1+8:
			s.addOwned(binary.BigEndian.Uint64(key[1:]), owned{textOf(key[9:]), in.number()}, &in)
		case key[0] == rowState && len(key) == 1:
			in.data = nil
		default:
			in.refuse("it has an unknown key")
		}
		if in.short || in.fault == "" && len(in.data) > 0 {
			in.short, in.fault = false, "its length differs from the recorded length"
		}
		if in.fault != "" {
			return fmt.Errorf("%w: row %q: %s", ErrDamagedTable, key, in.fault)
		}
	}
}

func (s *KV) loadState(row []byte) error {
	in := reader{data: row}
	hash := in.bytes(8)
	s.applied, s.time = in.number(), in.number()
	s.level = FirstLevel
	if len(in.data) > 0 {
		changed := in.number()
		if len(in.data) > 0 {
			s.level = in.number()
		}
		if err := checkLevel(s.level); err != nil {
			return err
		}
		s.beginLists(changed, s.applied, &in)
	}
	if in.failed() || len(in.data) > 0 {
		return fmt.Errorf("%w: the state row of %d bytes is malformed", ErrDamagedTable, len(row))
	}
	s.hash = binary.LittleEndian.Uint64(hash)
	return nil
}

// decodeCell decodes a cell's row, and checks that its revision does not exceed applied.
func decodeCell(row []byte, applied uint64) (cell, error) {
	in := reader{data: row}
	revision := in.number()
	if in.failed() || revision == 0 || revision > applied {
		return cell{}, fmt.Errorf("%w: a cell's revision is not the index of an applied entry", ErrDamagedTable)
	}
	return cell{string(in.data), revision}, nil
}

func appendCellKey(b []byte, key string) []byte { return append(append(b, rowCell), key...) }

func sessionKey(id uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 1+8+8), rowSession), id)
}

func answerKey(id, sequence uint64) []byte {
	return binary.BigEndian.AppendUint64(sessionKey(id), sequence)
}
