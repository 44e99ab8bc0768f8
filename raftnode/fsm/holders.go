package fsm

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// ownerList is the name prefix of the hidden single-item lists that store each session's owner, in a format that the
// server defines. Clients cannot name these lists, because the prefix is not valid UTF-8. Lists need no new format for
// tables and snapshots.
const ownerList = "\xff"

// Own returns the command that sets a session's owner. It uses a sequence number that no client reaches.
func Own(session uint64, owner string) Command {
	return Command{Op: Enlist, Key: ownerListOf(session), Value: owner, Session: session, Sequence: math.MaxUint64}
}

func ownerListOf(session uint64) string { return ownerList + strconv.FormatUint(session, 10) }

// Owner returns a session's owner, or "" if it has none, and whether the session is open.
func (s *KV) Owner(session uint64) (owner string, open bool) {
	c, open := s.sessions.open.Get(session)
	if !open {
		return "", false
	}
	if i, owned := c.item(ownerListOf(session)); owned {
		owner = c.items[i].Value
	}
	return owner, true
}

// listed returns a session's client-visible list items and its owner.
func (s *session) listed() (items []Item, owner string) {
	items = slices.Clone(s.items)
	if n := len(items) - 1; n >= 0 && strings.HasPrefix(items[n].List, ownerList) { // the owner's list sorts last
		items, owner = items[:n], items[n].Value
	}
	return items, owner
}

// A Holder is an open session with its keys and list items.
type Holder struct {
	ID    uint64
	TTL   uint64 // in the unit of KV.Time
	Left  uint64 // time until it expires, if it stays idle
	Owner string // see KV.Owner
	Keys  []Cell // attached keys, excluding those modified since
	Items []Item
}

// Holders returns up to most open sessions with IDs above after, in order of ID.
func (s *KV) Holders(after uint64, most int) (found []Holder, more bool) {
	s.sessions.open.Ascend(after+1, func(id uint64, c *session) bool {
		if more = len(found) == most; more {
			return false
		}
		h := Holder{ID: id, TTL: c.ttl, Left: c.deadline() - min(s.time, c.deadline())}
		h.Items, h.Owner = c.listed()
		for _, o := range c.owned {
			if now, there := s.get(o.key); there && now.revision == o.revision {
				h.Keys = append(h.Keys, Cell{o.key, now.value, now.revision})
			}
		}
		found = append(found, h)
		return true
	})
	return found, more
}
