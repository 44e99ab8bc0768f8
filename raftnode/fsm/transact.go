package fsm

import (
	"maps"
	"slices"
)

// Limits on one transaction. They affect the replicated state, so they must be the same on all nodes.
const (
	// MaxRemoved limits the keys that a transaction's RemoveSpan actions remove.
	MaxRemoved = 8192
	// MaxOutcomeBytes limits the total size of the values that a transaction reads.
	MaxOutcomeBytes = 1 << 20
)

// A draft buffers a transaction's writes, so that they reach the state either completely or not at all.
type draft struct {
	state   *KV
	index   uint64
	cells   map[string]drafted
	removed int // number of keys removed by RemoveSpan
	read    int // bytes of values read
}

// drafted is a key's buffered write.
type drafted struct {
	cell
	deleted bool
	session uint64 // the session that the key is attached to; 0 if none
}

// transact executes a transaction on behalf of the entry at index. Unless the code is OK, it changes nothing.
func (s *KV) transact(index uint64, t *Transaction) Result {
	held := !slices.ContainsFunc(t.If, func(c Compare) bool { return !s.holds(c) })
	actions := t.Then
	if !held {
		actions = t.Else
	}
	d := draft{state: s, index: index, cells: make(map[string]drafted)}
	outcome := Outcome{Held: held, Actions: make([]Done, 0, len(actions))}
	for _, a := range actions {
		done, code := d.do(a)
		if code != OK {
			return Result{Code: code}
		}
		outcome.Actions = append(outcome.Actions, done)
	}
	keys := slices.Sorted(maps.Keys(d.cells))
	if code := d.own(keys); code != OK {
		return Result{Code: code}
	}
	for _, key := range keys {
		c := d.cells[key]
		if c.deleted {
			s.erase(index, key)
		} else {
			s.put(alone(key), cell{alone(c.value), index})
		}
	}
	return Result{Value: outcome.Encode(), Revision: index}
}

func (s *KV) holds(c Compare) bool {
	now, found := s.get(c.Key)
	switch c.What {
	case RevisionIs:
		return now.revision == c.Revision
	case ValueIs:
		return found && now.value == c.Value
	}
	return found
}

func (d *draft) get(key string) (c cell, found bool) {
	if done, touched := d.cells[key]; touched {
		return done.cell, !done.deleted
	}
	return d.state.get(key)
}

func (d *draft) do(a Action) (done Done, refused Code) {
	done.Do, done.Key = a.Do, a.Key
	switch a.Do {
	case Get:
		if c, found := d.get(a.Key); found {
			done.Value, done.Revision = c.value, c.revision
		}
		if d.read += len(done.Value); d.read > MaxOutcomeBytes {
			return done, TooMuch
		}
	case Put:
		if a.Session != 0 && !d.state.sessions.isOpen(a.Session) {
			return done, NoSession
		}
		d.cells[a.Key] = drafted{cell: cell{a.Value, d.index}, session: a.Session}
		done.Revision = d.index
	case Remove:
		if _, found := d.get(a.Key); found {
			d.cells[a.Key] = drafted{deleted: true}
			done.Removed = 1
		}
	case RemoveSpan:
		return d.removeSpan(a.Span, a.Limit)
	}
	return done, OK
}

// removeSpan removes the first limit keys of a span, or all of them if limit is 0.
func (d *draft) removeSpan(span Span, limit uint64) (done Done, refused Code) {
	keys, more := d.first(span, min(limit-1, MaxRemoved)+1) // a limit of 0 wraps around, giving MaxRemoved+1
	if d.removed += len(keys); d.removed > MaxRemoved {
		return done, TooMuch
	}
	for _, key := range keys {
		d.cells[key] = drafted{deleted: true}
	}
	return Done{Do: RemoveSpan, Removed: uint64(len(keys)), More: more}, OK
}

// first returns up to most existing keys of a span, including the draft's writes, and whether there are more.
func (d *draft) first(span Span, most uint64) (keys []string, more bool) {
	if span.Empty() {
		return nil, false
	}
	var drafts []string // keys in the span that the draft has put
	for key, c := range d.cells {
		if !c.deleted && span.Contains(key) {
			drafts = append(drafts, key)
		}
	}
	slices.Sort(drafts)
	d.state.scan(span, func(key string) bool {
		for len(drafts) > 0 && drafts[0] <= key {
			keys, drafts = append(keys, drafts[0]), drafts[1:]
		}
		if _, touched := d.cells[key]; !touched {
			keys = append(keys, key)
		}
		return uint64(len(keys)) <= most
	})
	if keys = append(keys, drafts...); uint64(len(keys)) > most {
		return keys[:most], true
	}
	return keys, false
}

// scan calls use for each key of a span in order, until use returns false. If the state is in a table, it sees only
// committed keys.
func (s *KV) scan(span Span, use func(key string) bool) {
	l := Listing{Span: span, Revision: s.applied}
	if s.stored == nil {
		l.cells = s.cells
	} else if s.readRows(&l) != nil {
		return
	}
	_ = l.each(span.From, func(key string, _ cell) bool { return use(key) }) // each also records its error in the state
	if err := l.Close(); err != nil {
		s.stored.fail(err)
	}
}
