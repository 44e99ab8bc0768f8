package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
)

// A snapshot's content consists of:
//   - the magic string, the version, and the state hash (8 bytes)
//   - the applied index, the log time, and the numbers of keys and sessions
//   - each key, in order, with its value and revision
//   - each session, in order of ID, with its stored results
//   - a CRC-32C of all of the above (4 bytes)
//
// Version 2 is used once the state has had a list. It adds the index of the last list change after the number of
// sessions, and the number of items and the items after each session's results.
//
// Version 3 is used from level SessionsStay on, with or without lists. It extends version 2 with the level after the
// index of the last list change, and with the number of attached keys and those keys with their revisions after each
// session's items.
//
// Numbers are varints, strings are prefixed with their length, and fixed-width fields are little-endian.
const (
	magic    = "coup kv"
	version  = 1
	listing  = 2 // the version of a state that has, or had, a list
	levelled = 3
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errDamagedSnapshot means that the data passed to a Restore is not a valid snapshot.
var errDamagedSnapshot = errors.New("fsm: damaged snapshot")

// A Snapshot is a view of the state at one index, which stays unchanged while the state advances. Only one goroutine
// may use it at a time; if the state is in a table, that must be the table's goroutine.
type Snapshot struct {
	hash, applied, time uint64
	listed              uint64 // index of the last entry that changed a list; 0 for none
	level               uint64
	cells               iterator[string, cell] // used if the state is in memory
	rows                Rows                   // used if the state is in a table; otherwise nil
	sessions            iterator[uint64, *session]
	keys, open          int    // number of keys counted so far, and number of sessions
	counted             bool   // the header is encoded
	pending             []byte // encoded output that has not been consumed yet
	used                int    // bytes at the front of pending that Next returned last
	checksum            uint32 // checksum of everything encoded so far
	ended               bool   // everything has been encoded
	err                 error
}

// Snapshot returns a view of the current state, in constant time. An in-memory state shares its data with the snapshot,
// and copies on write. If the state is in a table, everything applied must have been committed, and the snapshot must
// be closed. Errors come from the table.
func (s *KV) Snapshot() (*Snapshot, error) {
	open := s.sessions.freeze()
	shot := &Snapshot{
		hash: s.hash, applied: s.applied, time: s.time, listed: s.sessions.lists.changed, level: s.level,
		sessions: open.Iter(), open: open.Len(),
	}
	if s.stored == nil {
		cells := s.cells.Copy()
		shot.cells, shot.keys = cells.Iter(), cells.Len()
		shot.pending = make([]byte, 0, 128+48*min(cells.Len()+open.Len(), 64))
		shot.header()
		return shot, nil
	}
	if err := s.Err(); err != nil {
		return nil, err
	}
	if s.stored.applied != s.applied {
		return nil, fmt.Errorf("fsm: cannot take a snapshot at entry %d: the state is committed only up to %d",
			s.applied, s.stored.applied)
	}
	var err error
	shot.rows, err = s.stored.table.Rows([]byte{rowCell}, []byte{rowCell + 1})
	s.stored.fail(err)
	return shot, s.Err()
}

// Close releases the table's iterator. It may be called more than once, and does nothing for an in-memory state.
func (s *Snapshot) Close() error {
	if s.rows == nil {
		return nil
	}
	err := s.rows.Close()
	s.rows, s.ended = nil, true
	return err
}

// Count incrementally counts the keys, whose number is part of the snapshot's header. It scans about the given number
// of bytes, and reports whether it has finished. For an in-memory state it finishes immediately. Calling Count is
// optional, because Next counts any remaining keys.
func (s *Snapshot) Count(bytes int) (done bool, err error) {
	for passed := 0; !s.counted && s.err == nil; {
		if passed > bytes {
			return false, nil
		}
		key, row, err := s.rows.Next()
		switch {
		case err != nil:
			s.err = fmt.Errorf("fsm: the state's table: %w", err)
		case key == nil:
			s.rows.Seek(nil)
			s.header()
		default:
			passed += len(key) + len(row)
			s.keys++
		}
	}
	return s.err == nil, s.err
}

func (s *Snapshot) header() {
	s.counted = true
	v := byte(version)
	switch {
	case s.level >= SessionsStay:
		v = levelled
	case s.listed != 0:
		v = listing
	}
	s.pending = append(append(s.pending, magic...), v)
	s.pending = binary.LittleEndian.AppendUint64(s.pending, s.hash)
	for _, n := range []uint64{s.applied, s.time, uint64(s.keys), uint64(s.open)} {
		s.pending = binary.AppendUvarint(s.pending, n)
	}
	if v >= listing {
		s.pending = binary.AppendUvarint(s.pending, s.listed)
	}
	if v == levelled {
		s.pending = binary.AppendUvarint(s.pending, s.level)
	}
	s.checksum = crc32.Update(0, castagnoli, s.pending)
}

// Keys returns the number of keys in the snapshot, once Count has finished.
func (s *Snapshot) Keys() int { return s.keys }

// Applied returns the index of the last entry that the snapshot covers.
func (s *Snapshot) Applied() uint64 { return s.applied }

// Next returns the next piece of the snapshot's content, and whether it is the last. Every piece but the last has
// exactly size bytes. A piece is valid until the next call. Equal states produce equal content. Errors come from the
// table, and are permanent.
func (s *Snapshot) Next(size int) (data []byte, done bool, err error) {
	if _, err := s.Count(math.MaxInt); err != nil {
		return nil, false, err
	}
	s.pending, s.used = append(s.pending[:0], s.pending[s.used:]...), 0
	for len(s.pending) < size && !s.ended {
		s.encode()
	}
	if s.err != nil {
		return nil, false, s.err
	}
	s.used = min(size, len(s.pending))
	return s.pending[:s.used:s.used], s.ended && len(s.pending) == s.used, nil
}

// encode appends the next key, the next session, or the trailer.
func (s *Snapshot) encode() {
	begun := len(s.pending)
	if key, c, ok := s.nextCell(); ok {
		s.pending = appendText(appendText(s.pending, key), c.value)
		s.pending = binary.AppendUvarint(s.pending, c.revision)
	} else if s.sessions.Next() {
		id, c := s.sessions.Key(), s.sessions.Value()
		for _, n := range [...]uint64{id, c.ttl, c.last, c.used, c.forgotten, uint64(len(c.answers))} {
			s.pending = binary.AppendUvarint(s.pending, n)
		}
		for _, a := range c.answers {
			s.pending = binary.AppendUvarint(s.pending, a.sequence)
			s.pending = append(s.pending, byte(a.code))
			s.pending = binary.AppendUvarint(s.pending, a.revision)
			s.pending = appendText(s.pending, a.value)
		}
		if s.listed != 0 || s.level >= SessionsStay {
			s.pending = binary.AppendUvarint(s.pending, uint64(len(c.items)))
			for _, i := range c.items {
				s.pending = appendText(appendText(s.pending, i.List), i.Value)
				s.pending = binary.AppendUvarint(s.pending, i.Index)
			}
		}
		if s.level >= SessionsStay {
			s.pending = binary.AppendUvarint(s.pending, uint64(len(c.owned)))
			for _, o := range c.owned {
				s.pending = binary.AppendUvarint(appendText(s.pending, o.key), o.revision)
			}
		}
	} else {
		s.pending = binary.LittleEndian.AppendUint32(s.pending, s.checksum)
		s.ended = true
		return
	}
	s.checksum = crc32.Update(s.checksum, castagnoli, s.pending[begun:])
}

func (s *Snapshot) nextCell() (key string, c cell, ok bool) {
	if s.rows == nil {
		ok = s.cells.Next()
		return s.cells.Key(), s.cells.Value(), ok
	}
	k, row, err := s.rows.Next()
	if err == nil && k == nil {
		return "", cell{}, false
	}
	if err == nil {
		c, err = decodeCell(row, s.applied)
	}
	if err != nil {
		s.err, s.ended = fmt.Errorf("fsm: the state's table: %w", err), true
		return "", cell{}, false
	}
	return string(k[1:]), c, true
}

// A Restore rebuilds a state from a snapshot's content, which may be passed in pieces of any size. It rejects invalid
// content. Its memory use is proportional to the data actually received, whatever counts that data declares. When
// restoring into a table, it is proportional to one piece and one session.
type Restore struct {
	state    *KV
	pending  []byte // the start of an incomplete record
	checksum uint32 // checksum of everything parsed so far
	headed   bool   // the header has been parsed
	ended    bool
	err      error

	cells, sessions uint64 // numbers still to be parsed
	listing         bool   // the format includes list items
	begun           bool   // at least one cell has been parsed
	key             string // key of the last cell
	id              uint64 // ID of the last session
}

// NewRestore starts restoring into the empty table t, or into memory if t is nil.
func NewRestore(t Table) *Restore {
	r := &Restore{state: NewKV()}
	if t != nil {
		r.state = newStoredKV(t)
	}
	return r
}

// Write consumes the next piece of the content, and does not retain data. Errors wrap errDamagedSnapshot or come from
// the table, and are permanent.
func (r *Restore) Write(data []byte) error {
	if r.err != nil {
		return r.err
	}
	r.pending = append(r.pending, data...)
	rest := r.pending
	for len(rest) > 0 {
		in := reader{data: rest}
		r.part(&in)
		if in.fault != "" {
			r.state, r.pending = nil, nil
			r.err = fmt.Errorf("%w: %s", errDamagedSnapshot, in.fault)
			return r.err
		}
		if in.short {
			break
		}
		r.checksum = crc32.Update(r.checksum, castagnoli, rest[:len(rest)-len(in.data)])
		rest = in.data
	}
	r.pending = append(r.pending[:0], rest...)
	r.err = r.state.spill()
	return r.err
}

// spill writes the data restored so far to the table. The rows have no effect until the state is adopted.
func (s *KV) spill() error {
	t := s.stored
	if t == nil {
		return nil
	}
	changes := t.stage(s.sessions.open)
	if t.err == nil && len(changes) > 0 {
		t.fail(t.table.Commit(changes))
	}
	t.changes = changes
	t.committed()
	return t.err
}

// Finish returns the restored state after all content has been written. A state in a table must not be used until Adopt
// has made it replace the previous one. If the content is incomplete, the error wraps errDamagedSnapshot.
func (r *Restore) Finish() (*KV, error) {
	if r.err == nil && !r.ended {
		r.err = fmt.Errorf("%w: it is truncated", errDamagedSnapshot)
	}
	if r.err != nil {
		return nil, r.err
	}
	r.state.changes.since = r.state.applied
	return r.state, nil
}

// part parses the next record: the header, a cell, a whole session, or the trailer.
func (r *Restore) part(in *reader) {
	switch {
	case r.ended:
		in.refuse("unexpected data after the end")
	case !r.headed:
		r.header(in)
	case r.cells > 0:
		r.cell(in)
	case r.sessions > 0:
		r.client(in)
	default:
		r.trailer(in)
	}
}

func (r *Restore) header(in *reader) {
	start := in.bytes(uint64(len(magic) + 1))
	switch {
	case in.failed():
		return
	case string(start[:len(magic)]) != magic:
		in.refuse("the snapshot header is missing")
		return
	case start[len(magic)] < version || start[len(magic)] > levelled:
		in.refuse(fmt.Sprintf("its version is %d, want %d to %d", start[len(magic)], version, levelled))
		return
	}
	hash := in.bytes(8)
	applied, time, cells, sessions := in.number(), in.number(), in.number(), in.number()
	r.state.level = FirstLevel
	if r.listing = start[len(magic)] >= listing; r.listing {
		changed := in.number()
		if start[len(magic)] == levelled {
			r.state.level = in.number()
		}
		r.state.beginLists(changed, applied, in)
	}
	if r.state.level < SessionsStay && sessions > uint64(r.state.sessions.most.sessions) {
		in.refuse("it has too many sessions")
	}
	if in.failed() {
		return
	}
	r.state.hash = binary.LittleEndian.Uint64(hash)
	r.state.applied, r.state.time = applied, time
	r.cells, r.sessions = cells, sessions
	r.headed = true
}

func (r *Restore) cell(in *reader) {
	text, value, revision := in.text(), in.text(), in.number()
	if in.failed() {
		return
	}
	key := string(text)
	switch {
	case r.begun && key <= r.key:
		in.refuse("its keys are out of order")
	case revision == 0 || revision > r.state.applied:
		in.refuse("a key's revision is not a valid entry index")
	}
	if in.failed() {
		return
	}
	r.state.set(key, cell{string(value), revision})
	r.begun, r.key = true, key
	r.cells--
}

// most reads the count of a session's results, items or keys, and rejects it immediately if it exceeds bound.
func (r *reader) most(bound uint64, things string) uint64 {
	n := r.number()
	if n > bound {
		r.refuse("a session has too many " + things)
	}
	return n
}

func (r *Restore) client(in *reader) {
	id := in.number()
	c := &session{ttl: in.number(), last: in.number(), used: in.number(), forgotten: in.number()}
	var answers []answer
	for n := in.most(uint64(r.state.sessions.most.answers), "answers"); n > 0 && !in.failed(); n-- {
		a := answer{sequence: in.number(), code: Code(in.byte()), revision: in.number()}
		a.value = in.shared()
		answers = append(answers, a)
	}
	var items []Item
	if r.listing {
		for n := in.most(uint64(r.state.sessions.most.items), "items"); n > 0 && !in.failed(); n-- {
			items = append(items, Item{in.shared(), in.shared(), in.number()})
		}
	}
	var keys []owned
	if r.state.level >= SessionsStay {
		for n := in.most(2*maxOwned, "keys"); n > 0 && !in.failed(); n-- {
			keys = append(keys, owned{in.shared(), in.number()})
		}
	}
	if id <= r.id {
		in.refuse("its sessions are out of order")
	}
	if in.failed() {
		return
	}
	r.state.addSession(id, c, in)
	for _, a := range answers {
		r.state.addAnswer(id, a, in)
	}
	for _, i := range items {
		r.state.addItem(id, i, in)
	}
	for _, o := range keys {
		r.state.addOwned(id, o, in)
	}
	r.id = id
	r.sessions--
}

// addSession validates and restores a session from a snapshot or table.
func (s *KV) addSession(id uint64, c *session, in *reader) {
	switch {
	case c.used < id || c.used > s.applied:
		in.refuse("a session's last use is not a valid entry index")
	case c.last > s.time:
		in.refuse("a session was used in the future")
	case c.deadline() < s.time:
		in.refuse("a session has expired")
	case s.level < SessionsStay && s.sessions.bytes+c.size() > s.sessions.most.total && s.sessions.open.Len() > 0:
		in.refuse("its sessions are too large")
	case s.level < SessionsStay && s.sessions.open.Len() >= s.sessions.most.sessions:
		in.refuse("there are too many sessions")
	}
	if !in.failed() {
		s.sessions.add(id, c)
	}
}

// addAnswer validates and restores a stored result. A session's results must be added in order.
func (s *KV) addAnswer(id uint64, a answer, in *reader) {
	c, found := s.sessions.open.Get(id)
	if !found {
		in.refuse("a stored response has no session")
		return
	}
	last := c.forgotten
	if n := len(c.answers); n > 0 {
		last = c.answers[n-1].sequence
	}
	switch {
	case a.sequence <= last:
		in.refuse("a session's responses are out of order")
	case a.code > Mismatch && a.code != Full && a.code != TooMuch && a.code != NoSession:
		in.refuse("a stored response has an unknown code")
	case a.revision > s.applied:
		in.refuse("a stored response's revision is not a valid entry index")
	case len(c.answers) > 0 && c.bytes+len(a.value) > s.sessions.most.bytes:
		in.refuse("a session's responses are too large")
	case s.level < SessionsStay && s.sessions.bytes+answerBytes+len(a.value) > s.sessions.most.total &&
		s.sessions.open.Len() > 1:
		in.refuse("its sessions are too large")
	case len(c.answers) >= s.sessions.most.answers:
		in.refuse("a session has too many responses")
	}
	if !in.failed() {
		s.sessions.keep(id, c, a)
	}
}

// addItem validates and restores a list item. A session's items must be added in order.
func (s *KV) addItem(id uint64, item Item, in *reader) {
	c, found := s.sessions.open.Get(id)
	if !found {
		in.refuse("a list item has no session")
		return
	}
	most, texts := s.sessions.most, item.size()
	for _, i := range c.items {
		texts += i.size()
	}
	taken := false
	if l := s.sessions.lists.named[item.List]; l != nil {
		_, taken = l.find(item.Index)
	}
	switch {
	case len(c.items) > 0 && item.List <= c.items[len(c.items)-1].List:
		in.refuse("a session's items are out of order")
	case item.Index <= id || item.Index > min(c.used, s.sessions.lists.changed):
		in.refuse("a list item's index is not that of a list change")
	case taken:
		in.refuse("two items of a list have the same index")
	case len(c.items) >= most.items || texts > most.texts:
		in.refuse("a session has too many items, or too large ones")
	case s.level < SessionsStay && s.sessions.bytes+itemBytes+item.size() > most.total && s.sessions.open.Len() > 1:
		in.refuse("its sessions are too large")
	}
	if !in.failed() {
		s.sessions.put(s.sessions.lists.changed, id, c, Item{alone(item.List), alone(item.Value), item.Index})
	}
}

func (r *Restore) trailer(in *reader) {
	sum := in.bytes(4)
	if in.failed() {
		return
	}
	if binary.LittleEndian.Uint32(sum) != r.checksum {
		in.refuse("its checksum is wrong")
	}
	r.ended = true
}
