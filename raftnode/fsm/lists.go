package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Limits on list items. They affect the replicated state, so they must be the same on all nodes.
const (
	// MaxItems limits the items of one session, and MaxItemBytes limits the total size of their list names and values.
	// An Enlist that would exceed either is rejected.
	MaxItems     = 64
	MaxItemBytes = 4 << 10
	// itemBytes is the fixed overhead per item that counts against maxSessionBytes.
	itemBytes = 128
)

// An Item is a session's element in an ephemeral list. It is removed when the session ends.
type Item struct {
	List, Value string
	Index       uint64 // index of the entry that added it; increases along the list, so it is a fencing token
}

func (i Item) size() int { return len(i.List) + len(i.Value) }

// List is an ephemeral list at one moment.
type List struct {
	Items   []Item // sorted by Index; must not be modified
	Changed uint64 // index of the last entry that changed any list; equal on all nodes, never decreases
	// Latest is at least the index of the last entry that changed this list, and at most Changed. It can be higher on a
	// node that has restored its state than on others.
	Latest uint64
}

// List returns the named list. An unknown list is empty.
func (s *KV) List(name string) List {
	all := &s.sessions.lists
	l := all.named[name]
	if l == nil {
		return List{Changed: all.changed, Latest: all.emptied}
	}
	l.shared = true
	return List{l.items, all.changed, l.latest}
}

// lists indexes the items of all sessions by list. It is derived from the sessions; only changed is persisted.
type lists struct {
	named   map[string]*list // the non-empty lists
	changed uint64           // see List
	emptied uint64           // at least the index of the last entry that emptied a list
}

type list struct {
	items  []Item // sorted by index
	latest uint64 // see List
	shared bool   // a reader may hold items, so copy them before modifying
}

func (l *list) find(index uint64) (i int, found bool) {
	return slices.BinarySearchFunc(l.items, index, func(i Item, index uint64) int { return cmp.Compare(i.Index, index) })
}

// own prepares the list for modification by the entry at index at, copying its items if they are shared.
func (l *list) own(at uint64) {
	if l.shared {
		l.items, l.shared = slices.Clone(l.items), false
	}
	l.latest = at
}

// begin restores the index of the last list change, before any items are loaded. The index of each list's last change
// is not persisted, so all lists count as changed at that index.
func (l *lists) begin(changed, applied uint64, in *reader) {
	if changed == 0 || changed > applied {
		in.refuse("the index of the last list change is impossible")
	}
	l.changed, l.emptied = changed, changed
}

// beginLists validates the level and calls lists.begin. From level SessionsStay on, changed is always encoded, and is 0
// if no list has ever changed.
func (s *KV) beginLists(changed, applied uint64, in *reader) {
	switch {
	case s.level > LatestLevel || s.level < FirstLevel:
		in.refuse(fmt.Sprintf("its level is %d, but this version supports up to %d", s.level, LatestLevel))
	case changed != 0 || s.level < SessionsStay:
		s.sessions.lists.begin(changed, applied, in)
	}
}

// put adds an item, or replaces the one with the same index.
func (l *lists) put(at uint64, item Item) {
	in := l.named[item.List]
	if in == nil {
		in = &list{}
		l.named[item.List] = in
	}
	in.own(at)
	l.changed = at
	i, found := in.find(item.Index)
	if found {
		in.items[i] = item
		return
	}
	in.items = slices.Insert(in.items, i, item)
}

func (l *lists) remove(at uint64, item Item) {
	in := l.named[item.List]
	in.own(at)
	l.changed = at
	i, _ := in.find(item.Index)
	in.items = slices.Delete(in.items, i, i+1)
	if len(in.items) == 0 {
		delete(l.named, item.List)
		l.emptied = at
	}
}

// item returns the position in s.items of the session's item in a list, or where it would be inserted.
func (s *session) item(list string) (i int, found bool) {
	return slices.BinarySearchFunc(s.items, list, func(i Item, list string) int { return strings.Compare(i.List, list) })
}

// enlist executes an Enlist. c must come from sessions.change.
func (s *sessions) enlist(at, id uint64, c *session, list, value string) Result {
	item, count, texts := Item{Index: at}, len(c.items)+1, len(list)+len(value)
	for _, i := range c.items {
		texts += i.size()
	}
	if i, found := c.item(list); found {
		if item = c.items[i]; item.Value == value {
			return Result{Value: value, Revision: item.Index} // the list is unchanged
		}
		count, texts = count-1, texts-item.size()
	}
	if count > s.most.items || texts > s.most.texts {
		return Result{Code: Full}
	}
	// copy them, so that they do not keep the entry in memory
	item.List, item.Value = strings.Clone(list), strings.Clone(value)
	s.put(at, id, c, item)
	return Result{Value: value, Revision: item.Index}
}

// put adds an item to a session, replacing its existing item in the same list.
func (s *sessions) put(at, id uint64, c *session, item Item) {
	before := c.size()
	if i, found := c.item(item.List); found {
		c.items[i] = item
	} else {
		c.items = slices.Insert(c.items, i, item)
	}
	s.bytes += c.size() - before
	s.lists.put(at, item)
	s.stored.relist(id, c, item.List)
}

// delist executes a Delist. c must come from sessions.change.
func (s *sessions) delist(at, id uint64, c *session, list string) Result {
	i, found := c.item(list)
	if !found {
		return Result{Code: NotFound}
	}
	item, before := c.items[i], c.size()
	c.items = slices.Delete(c.items, i, i+1)
	s.bytes += c.size() - before
	s.lists.remove(at, item)
	s.stored.relist(id, c, item.List)
	return Result{Value: item.Value, Revision: item.Index}
}
