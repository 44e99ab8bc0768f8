// Package fsm implements the cluster's replicated state machine: a key-value store, client sessions, and the ephemeral
// keys and list items that belong to sessions. Sessions make a retried command take effect only once.
//
// The state machine is deterministic: the effect of an entry depends only on the entries before it. Even time advances
// only through log entries (see Clock), and is therefore called log time.
package fsm

import (
	"cmp"
	"fmt"
	"unsafe"
)

// Code is the outcome of a command or query. All codes are definite: unless the code is OK, the entry changed nothing.
type Code uint8

// The codes. The values are written to snapshots: never renumber.
const (
	OK       Code = 0
	NotFound Code = 1 // Read, CAS, Delete of an absent key; Delist where the session has no item
	Mismatch Code = 2 // CAS: the key has a different value, which is returned in Value
	// SessionExpired: the session has ended or never existed. An earlier entry with the same sequence number may have
	// been executed; a later one never will be.
	SessionExpired Code = 3
	// SequenceForgotten: the result was discarded, because the client acknowledged it or too many commands followed it.
	// An earlier entry with the same sequence number may have been executed.
	SequenceForgotten Code = 4
	Full              Code = 5 // the session has reached its limit on items (Enlist) or attached keys (Transact)
	// Overloaded: there are too many sessions, or they use too much memory in total. The result is not stored, so the
	// command may be executed when it is retried.
	Overloaded Code = 6
	TooMuch    Code = 7 // Transact: it would remove too many keys, or read too much
	NoSession  Code = 8 // Transact: the session to attach a key to is not open
	Forgotten  Code = 9 // queries only: the requested listing or history has been discarded
)

// A Result is the outcome of a command or query.
type Result struct {
	Code Code
	// Value is the key's value after the command, or the item's value for Enlist and Delist. For Transact and TouchAll,
	// decode it with DecodeOutcome and DecodeSessions.
	Value string
	// Revision is the index of the entry that wrote Value or deleted the key, or 0 if the key is absent. For a list
	// item, it is the item's Index.
	Revision uint64
	Session  uint64 // OpenSession: the new session's ID
	// Repeated is true if an earlier entry executed the same sequence number, and this is its stored result.
	Repeated bool
}

// KV is the key-value state machine. It keeps its keys in memory or in a Table. Sessions are always in memory, because
// their size is bounded. A KV is not safe for concurrent use, except that other goroutines may read snapshots of an
// in-memory KV.
type KV struct {
	cells    orderedMap[string, cell] // used if the state is in memory
	stored   *stored                  // used if the state is in a table; otherwise nil
	sessions sessions
	changes  changes
	applied  uint64
	time     uint64
	hash     uint64
	level    uint64 // feature level
}

type cell struct {
	value    string
	revision uint64
}

// NewKV returns an empty in-memory state at the latest feature level.
func NewKV() *KV {
	s := &KV{
		cells: newOrderedMap[string, cell](), level: LatestLevel, changes: changes{most: keptBytes},
		sessions: sessions{
			open: newOrderedMap[uint64, *session](), most: maxima, lists: lists{named: make(map[string]*list)},
		},
	}
	s.sessions.release = s.release
	return s
}

// Memory limits what a state keeps for its clients. Zero fields select the daemon's defaults.
type Memory struct {
	// These must be the same on all nodes.
	Answers int // stored results per session; see maxAnswers
	Items   int // list items per session; see MaxItems
	Keys    int // attached keys per session; see maxOwned

	ChangeBytes int // size of the history for watches; see keptBytes
}

// Remember sets the limits. Call it after creating or restoring the state, before applying any entry.
func (s *KV) Remember(m Memory) {
	most := &s.sessions.most
	most.answers, most.items, most.owned = cmp.Or(m.Answers, most.answers), cmp.Or(m.Items, most.items),
		cmp.Or(m.Keys, most.owned)
	if m.ChangeBytes > 0 {
		s.changes.most = m.ChangeBytes
	}
}

// Apply executes the command in the entry at index, which must directly follow the last applied entry. The state is
// unchanged if the index is out of order, the data is invalid (ErrDamaged), or the command comes from a newer version
// (errNewerLevel). An error from the table fails the state permanently.
func (s *KV) Apply(index uint64, data []byte) (Result, error) {
	c, err := Decode(data)
	if err != nil {
		return Result{}, err
	}
	if err := checkLevel(c.Level); err != nil {
		return Result{}, err
	}
	if c.transaction != nil && c.transaction.spans() {
		if err := s.Commit(); err != nil { // spans are read from the table
			return Result{}, err
		}
	}
	if err := s.follow(index); err != nil {
		return Result{}, err
	}
	r := s.execute(index, c)
	if err := s.Err(); err != nil {
		return Result{}, err
	}
	outcome := uint64(r.Code)<<2 | 2
	if r.Repeated {
		outcome |= 1
	}
	s.hash = mix(mixBytes(mix(s.hash, index), data), outcome)
	if c.Op == Transact || c.Op == TouchAll {
		s.hash = mixBytes(s.hash, unsafe.Slice(unsafe.StringData(r.Value), len(r.Value)))
	}
	return r, nil
}

// Skip advances past the entry at index, which holds no command. It must directly follow the last applied entry.
func (s *KV) Skip(index uint64) error {
	if err := s.follow(index); err != nil {
		return err
	}
	s.hash = mix(mix(s.hash, index), 0)
	return nil
}

func (s *KV) follow(index uint64) error {
	if index != s.applied+1 {
		return fmt.Errorf("fsm: entry %d cannot follow entry %d", index, s.applied)
	}
	s.applied = index
	return nil
}

func (s *KV) execute(index uint64, c Command) Result {
	switch c.Op {
	case OpenSession:
		if c.Most > 0 && uint64(s.Sessions()) >= c.Most {
			return Result{Code: Overloaded}
		}
		s.sessions.add(index, &session{ttl: c.TTL, last: s.time, used: index})
		s.makeRoom(index)
		return Result{Session: index}
	case CloseSession:
		if !s.sessions.isOpen(c.Session) {
			return Result{Code: SessionExpired}
		}
		s.sessions.remove(index, c.Session)
		return Result{}
	case Touch:
		if !s.touch(index, c.Session) {
			return Result{Code: SessionExpired}
		}
		return Result{}
	case TouchAll:
		return s.touchAll(index, c.Value)
	case Clock:
		s.time = max(s.time, c.Now)
		s.sessions.expire(index, s.time)
		return Result{}
	case Raise:
		s.level = max(s.level, c.Level)
		return Result{}
	}
	if c.Session != 0 {
		return s.executeOnce(index, c)
	}
	return s.change(index, c)
}

// makeRoom evicts sessions that exceed the limits, at feature levels that do so.
func (s *KV) makeRoom(index uint64) {
	if s.level < SessionsStay {
		s.sessions.evict(index)
	}
}

// executeOnce executes a session's command, or returns the stored result if it is a duplicate.
func (s *KV) executeOnce(index uint64, c Command) Result {
	from := s.sessions.change(c.Session)
	if from == nil {
		return Result{Code: SessionExpired}
	}
	from.last, from.used = s.time, index
	s.sessions.forget(from, c.Acked)
	if c.Sequence <= from.forgotten {
		return Result{Code: SequenceForgotten}
	}
	if i, found := from.find(c.Sequence); found {
		return from.answers[i].repeat(c)
	}
	crowded := s.level >= SessionsStay && s.sessions.bytes > s.sessions.most.crowd
	if crowded && !from.modest(c, 0, s.sessions.most.modest) {
		return Result{Code: Overloaded}
	}
	var r Result
	switch c.Op {
	case Enlist:
		r = s.sessions.enlist(index, c.Session, from, c.Key, c.Value)
	case Delist:
		r = s.sessions.delist(index, c.Session, from, c.Key)
	default:
		r = s.change(index, c)
	}
	kept := answer{c.Sequence, r.Revision, r.Value, r.Code}
	if s.level >= SessionsStay && c.carries(r) {
		kept.value = ""
	}
	if crowded && r.Code != OK && !from.modest(c, len(kept.value), s.sessions.most.modest) {
		return Result{Code: Overloaded} // safe, because the failed command changed nothing
	}
	s.sessions.keep(c.Session, from, kept)
	s.makeRoom(index)
	return r
}

// change executes a Write, CAS, Delete or Transact.
func (s *KV) change(index uint64, c Command) Result {
	switch c.Op {
	case Transact:
		return s.transact(index, c.transaction)
	case Write:
		s.put(c.Key, cell{c.Value, index})
		return Result{Value: c.Value, Revision: index}
	}
	old, found := s.get(c.Key)
	switch {
	case !found:
		return Result{Code: NotFound}
	case c.Op == Delete:
		s.erase(index, c.Key)
		return Result{Revision: index}
	case old.value != c.Expect:
		return Result{Code: Mismatch, Value: old.value, Revision: old.revision}
	}
	if len(c.Expect) > len(c.Value) {
		c.Key, c.Value = alone(c.Key), alone(c.Value) // copy them, so that they do not keep Expect in memory
	}
	s.put(c.Key, cell{c.Value, index})
	return Result{Value: c.Value, Revision: index}
}

// put sets a key, and records the change for watches.
func (s *KV) put(key string, c cell) {
	s.set(key, c)
	s.changes.add(Event{Cell: Cell{key, c.value, c.revision}})
}

// erase deletes a key on behalf of the entry at index, and records the change for watches.
func (s *KV) erase(index uint64, key string) {
	s.delete(key)
	s.changes.add(Event{Cell: Cell{Key: key, Revision: index}, Deleted: true})
}

func (s *KV) get(key string) (cell, bool) {
	if s.stored != nil {
		return s.stored.get(key)
	}
	return s.cells.Get(key)
}

func (s *KV) set(key string, c cell) {
	if s.stored != nil {
		s.stored.set(key, c)
		return
	}
	s.cells.Set(key, c)
}

func (s *KV) delete(key string) {
	if s.stored != nil {
		s.stored.delete(key)
		return
	}
	s.cells.Delete(key)
}

// Get reads a key. The result's code is OK or NotFound. An error comes from the table, and fails the state permanently.
func (s *KV) Get(key string) (Result, error) {
	c, found := s.get(key)
	if err := s.Err(); err != nil {
		return Result{}, err
	}
	if !found {
		return Result{Code: NotFound}, nil
	}
	return Result{Code: OK, Value: c.value, Revision: c.revision}, nil
}

// Applied returns the index of the last applied entry.
func (s *KV) Applied() uint64 { return s.applied }

// Hash returns a hash of all applied entries and their outcomes. Two states with the same Applied have the same hash if
// they applied the same entries. Otherwise their hashes differ, except with a probability of 2^-64.
func (s *KV) Hash() uint64 { return s.hash }

// Time returns the log time, as set by the latest Clock command. It has the same unit as TTL, which is milliseconds for
// entries proposed by a node.
func (s *KV) Time() uint64 { return s.time }

// Sessions returns the number of open sessions.
func (s *KV) Sessions() int { return s.sessions.open.Len() }

// sessionBytes returns the total size of the open sessions, as counted against their memory limit.
func (s *KV) SessionBytes() int { return s.sessions.bytes }
