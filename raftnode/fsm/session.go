package fsm

import (
	"container/heap"
	"math"
	"slices"
	"strings"
)

// Limits on sessions. They affect the replicated state, so they must be the same on all nodes.
const (
	// maxSessions limits the open sessions below level SessionsStay, where exceeding it evicts the least recently used
	// session. From that level on, each OpenSession command carries the limit.
	maxSessions = 4096
	// maxAnswers limits the unacknowledged results that a session stores. Beyond it, the result with the lowest
	// sequence number is discarded.
	maxAnswers = 256
	// maxAnswerBytes limits the total size of the values in these results, in the same way. One result is always kept,
	// whatever its size.
	maxAnswerBytes = 1 << 20
	// maxSessionBytes limits the total size of all sessions below level SessionsStay. A session counts sessionBytes,
	// plus answerBytes and the value for each stored result, plus the size of its items. Beyond the limit, the least
	// recently used sessions are evicted until the rest fit. The most recently used session always stays.
	maxSessionBytes = 32 << 20
	sessionBytes    = 256
	answerBytes     = 64
	// CrowdBytes replaces maxSessionBytes from level SessionsStay on. Beyond it, no session may add a list item, and a
	// session whose stored results would exceed modestBytes has its commands rejected until its client acknowledges
	// some.
	CrowdBytes  = 64 << 20
	modestBytes = 1 << 10
)

type bounds struct{ sessions, answers, bytes, total, items, texts, crowd, modest, owned int }

var maxima = bounds{maxSessions, maxAnswers, maxAnswerBytes, maxSessionBytes, MaxItems, MaxItemBytes,
	CrowdBytes, modestBytes, maxOwned}

// A session holds one client's state for deduplicating commands (Raft thesis, 6.3).
type session struct {
	generation uint64 // sessions.generation when it was last modified
	ttl        uint64
	last       uint64 // the log time of its last use
	used       uint64 // index of the entry that last used it
	forgotten  uint64 // the results up to this sequence number have been discarded
	answers    []answer
	bytes      int     // total size of the values in answers
	items      []Item  // sorted by list; at most one per list
	owned      []owned // sorted by key
}

// An answer is the stored result of a session's command. A session's answers are sorted by sequence number, and all are
// above session.forgotten.
type answer struct {
	sequence uint64
	revision uint64
	value    string
	code     Code
}

// carries reports whether the result's value is part of the command itself. A retry then supplies the value, so it need
// not be stored.
func (c Command) carries(r Result) bool {
	return r.Code == OK && (c.Op == Write || c.Op == CAS || c.Op == Enlist)
}

// repeat returns the result for a duplicate of the command.
func (a answer) repeat(c Command) Result {
	r := Result{Code: a.code, Value: a.value, Revision: a.revision, Repeated: true}
	if r.Value == "" && c.carries(r) {
		r.Value = c.Value
	}
	return r
}

// size returns the number of bytes that the session counts against maxSessionBytes.
func (s *session) size() int {
	size := sessionBytes + answerBytes*len(s.answers) + s.bytes
	for _, i := range s.items {
		size += itemBytes + i.size()
	}
	for _, o := range s.owned {
		size += o.size()
	}
	return size
}

// deadline returns the last log time at which the session is still open if it stays idle.
func (s *session) deadline() uint64 {
	if s.ttl > math.MaxUint64-s.last {
		return math.MaxUint64
	}
	return s.last + s.ttl
}

func (s *session) find(sequence uint64) (i int, found bool) {
	// Fast path for clients that send their commands in order.
	if n := len(s.answers); n == 0 || s.answers[n-1].sequence < sequence {
		return n, false
	}
	return slices.BinarySearchFunc(s.answers, sequence, func(a answer, sequence uint64) int {
		switch {
		case a.sequence < sequence:
			return -1
		case a.sequence > sequence:
			return 1
		}
		return 0
	})
}

// forget discards the results up to the given sequence number.
func (s *session) forget(sequence uint64) {
	if sequence <= s.forgotten {
		return
	}
	s.forgotten = sequence
	n := 0
	for n < len(s.answers) && s.answers[n].sequence <= sequence {
		s.bytes -= len(s.answers[n].value)
		n++
	}
	s.answers = slices.Delete(s.answers, 0, n)
}

// keep stores the result of a new sequence number, and discards the oldest results that exceed the limits.
func (s *session) keep(a answer, most bounds) {
	i, _ := s.find(a.sequence)
	s.answers = slices.Insert(s.answers, i, a)
	s.bytes += len(a.value)
	for len(s.answers) > 1 && (len(s.answers) > most.answers || s.bytes > most.bytes) {
		s.forget(s.answers[0].sequence)
	}
}

// modest reports whether a session may execute c, with a result value of the given size, while the sessions in total
// exceed CrowdBytes.
func (s *session) modest(c Command, bytes, most int) bool {
	if _, found := s.item(c.Key); c.Op == Enlist && !found {
		return false
	}
	return answerBytes*(len(s.answers)+1)+s.bytes+bytes <= most
}

// sessions holds all open sessions, with queues for expiry and eviction.
type sessions struct {
	open orderedMap[uint64, *session]
	// generation is incremented by freeze. A session from an earlier generation may be shared with a snapshot, and is
	// copied before it is modified.
	generation uint64
	expiring   queue // by deadline
	idle       queue // by last use
	most       bounds
	bytes      int   // total size of the open sessions
	lists      lists // index of their list items
	// release is called for each attached key of a session that ends at index at.
	release func(at uint64, o owned)
	stored  *stored // nil if the state is in memory
}

func (s *sessions) add(id uint64, c *session) {
	c.generation = s.generation
	s.open.Set(id, c)
	s.bytes += c.size()
	s.stored.touch(id, c)
	heap.Push(&s.expiring, place{c.deadline(), id})
	heap.Push(&s.idle, place{c.used, id})
	// Closed sessions leave stale elements in both queues, and expired or evicted ones in one. Remove those once they
	// dominate.
	if max(len(s.idle), len(s.expiring)) > 2*s.open.Len()+64 {
		s.expiring.sweep(s.isOpen)
		s.idle.sweep(s.isOpen)
	}
}

// freeze returns a read-only snapshot of the open sessions, which any goroutine may use.
func (s *sessions) freeze() orderedMap[uint64, *session] {
	s.generation++
	return s.open.Copy()
}

func (s *sessions) isOpen(id uint64) bool {
	_, open := s.open.Get(id)
	return open
}

// remove closes an open session on behalf of the entry at index at.
func (s *sessions) remove(at, id uint64) {
	c, _ := s.open.Get(id)
	s.bytes -= c.size()
	for _, i := range c.items {
		s.lists.remove(at, i)
	}
	for _, o := range c.owned {
		s.release(at, o)
	}
	s.stored.drop(id, c)
	s.open.Delete(id)
}

// forget calls c.forget and updates the total size. c must come from change.
func (s *sessions) forget(c *session, sequence uint64) {
	before := c.size()
	c.forget(sequence)
	s.bytes += c.size() - before
}

// keep calls c.keep and updates the total size. c must come from change.
func (s *sessions) keep(id uint64, c *session, a answer) {
	if u := s.stored.touch(id, c); u != nil {
		u.answered = append(u.answered, a.sequence)
	}
	before := c.size()
	a.value = strings.Clone(a.value) // copy it, so that it does not keep the entry in memory
	c.keep(a, s.most)
	s.bytes += c.size() - before
}

// change returns an open session for modification, copying it if it is shared. It returns nil if the session is not
// open.
func (s *sessions) change(id uint64) *session {
	c, open := s.open.Get(id)
	if !open {
		return nil
	}
	if c.generation != s.generation {
		copied := *c
		copied.generation = s.generation
		copied.answers, copied.items, copied.owned = slices.Clone(c.answers), slices.Clone(c.items), slices.Clone(c.owned)
		c = &copied
		s.open.Set(id, c)
	}
	s.stored.touch(id, c)
	return c
}

// evict closes the least recently used sessions until their number and total size are within the limits.
func (s *sessions) evict(at uint64) {
	for s.open.Len() > s.most.sessions || s.bytes > s.most.total && s.open.Len() > 1 {
		p, _ := s.idle.first(func(id uint64) (uint64, bool) {
			c, open := s.open.Get(id)
			if !open {
				return 0, false
			}
			return c.used, true
		})
		s.remove(at, p.id)
	}
}

// expire closes the sessions whose deadline has passed.
func (s *sessions) expire(at, now uint64) {
	for len(s.expiring) > 0 && s.expiring[0].at < now {
		p, found := s.expiring.first(func(id uint64) (uint64, bool) {
			c, open := s.open.Get(id)
			if !open {
				return 0, false
			}
			return c.deadline(), true
		})
		if found && p.at < now {
			s.remove(at, p.id)
		}
	}
}

// A queue is a min-heap of sessions, ordered by a value that only increases as a session is used. It is updated lazily:
// an element may be outdated or belong to a closed session, and is corrected when it reaches the top. Using or closing
// a session therefore costs nothing here. The true minimum does not depend on which elements are outdated.
type queue []place

type place struct{ at, id uint64 }

// first returns the true minimum, correcting outdated elements on the way. now returns a session's current value, and
// whether it is open.
func (q *queue) first(now func(id uint64) (at uint64, open bool)) (p place, found bool) {
	for len(*q) > 0 {
		top := &(*q)[0]
		at, open := now(top.id)
		switch {
		case !open:
			heap.Pop(q)
		case at == top.at:
			return *top, true
		default:
			top.at = at
			heap.Fix(q, 0)
		}
	}
	return place{}, false
}

// sweep removes the elements of closed sessions.
func (q *queue) sweep(open func(id uint64) bool) {
	*q = slices.DeleteFunc(*q, func(p place) bool { return !open(p.id) })
	heap.Init(q)
}

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].id < q[j].id
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(p any)   { *q = append(*q, p.(place)) }
func (q *queue) Pop() any {
	old := *q
	p := old[len(old)-1]
	*q = old[:len(old)-1]
	return p
}
