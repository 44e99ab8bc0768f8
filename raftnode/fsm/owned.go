package fsm

import (
	"slices"
	"strings"
)

// maxOwned limits the keys attached to one session, and must be the same on all nodes. Keys that a transaction puts in
// place of stale ones do not count until the next transaction, so a session can have up to twice this many.
const maxOwned = 64

// owned is a key attached to a session. The attachment is valid only while the key still has this revision.
type owned struct {
	key      string
	revision uint64
}

func (o owned) size() int { return itemBytes + len(o.key) }

func (s *session) owns(key string) (i int, found bool) {
	return slices.BinarySearchFunc(s.owned, key, func(o owned, key string) int { return strings.Compare(o.key, key) })
}

// own attaches the keys that a transaction puts, given in sorted order, to their sessions. If any session would exceed
// its limit, it attaches none and returns Full.
func (d *draft) own(keys []string) Code {
	s := &d.state.sessions
	added := make(map[uint64]int)
	for _, key := range keys {
		id := d.cells[key].session
		if id == 0 {
			continue
		}
		c, _ := s.open.Get(id)
		if _, found := c.owns(key); !found {
			added[id]++
		}
		if len(c.owned)+added[id] > s.most.owned {
			d.state.disown(id) // drop stale attachments to make room
			if c, _ = s.open.Get(id); len(c.owned)+added[id] > s.most.owned {
				return Full
			}
		}
	}
	for _, key := range keys {
		if id := d.cells[key].session; id != 0 {
			s.own(id, s.change(id), owned{alone(key), d.index})
		}
	}
	return OK
}

// own attaches a key to a session. c must come from sessions.change.
func (s *sessions) own(id uint64, c *session, o owned) {
	i, found := c.owns(o.key)
	if found {
		c.owned[i] = o
	} else {
		c.owned = slices.Insert(c.owned, i, o)
		s.bytes += o.size()
	}
	s.stored.reown(id, c, o.key)
}

// disown drops a session's attachments to keys that have been modified since.
func (s *KV) disown(id uint64) {
	c := s.sessions.change(id)
	c.owned = slices.DeleteFunc(c.owned, func(o owned) bool {
		if now, found := s.get(o.key); found && now.revision == o.revision {
			return false
		}
		s.sessions.bytes -= o.size()
		s.stored.reown(id, c, o.key)
		return true
	})
}

// release deletes an attached key when its session ends at index at, unless the key has been modified since.
func (s *KV) release(at uint64, o owned) {
	if now, found := s.get(o.key); found && now.revision == o.revision {
		s.erase(at, o.key)
	}
}

// addOwned validates and restores an attached key. A session's keys must be added in order.
func (s *KV) addOwned(id uint64, o owned, in *reader) {
	c, found := s.sessions.open.Get(id)
	switch {
	case !found:
		in.refuse("a key is bound to a session that does not exist")
	case len(c.owned) > 0 && o.key <= c.owned[len(c.owned)-1].key:
		in.refuse("a session's keys are out of order")
	case o.revision <= id || o.revision > s.applied:
		in.refuse("a session's key has an invalid revision")
	case len(c.owned) >= 2*maxOwned:
		in.refuse("a session has too many keys")
	}
	if !in.failed() {
		s.sessions.own(id, c, owned{alone(o.key), o.revision})
	}
}

// reown records that a key was attached to or detached from a session, for the next commit.
func (s *stored) reown(id uint64, c *session, key string) {
	if u := s.touch(id, c); u != nil {
		u.reowned = append(u.reowned, key)
	}
}
