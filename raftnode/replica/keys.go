package replica

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// Limits on listings and watches.
const (
	maxListings = 64   // paginated listings kept open
	maxWatches  = 1024 // watches waiting for a change
	// listingIdle is how long a listing is kept after its last page was read.
	listingIdle = 10 * time.Second
	// yieldAfter is how long the oldest listing must have been idle, or the oldest watch must have waited, before it is
	// evicted to make room for another.
	yieldAfter = time.Second
)

// Keys is a request for the keys in a span, a page at a time.
type Keys struct {
	Span         fsm.Span
	Limit, Bytes int // limits on the page, which always has room for one key
	// Listing is the listing ID from the previous page, or 0 to start a new listing. After is the last key of that
	// page.
	Listing uint64
	After   string
}

// searches holds the active listings and watches.
type searches struct {
	dice     *rand.Rand
	listings map[uint64]*listing
	watches  []*watch
	told     uint64 // the watches have been notified of all changes up to this index
	due      uint64 // no listing or watch expires before this tick; 0 if there are none
}

type listing struct {
	*fsm.Listing
	until uint64 // tick at which it expires
	read  bool   // read to the end, but kept in case the last page was lost
}

type watch struct {
	span  fsm.Span
	after uint64
	since uint64 // tick at which it started
	until uint64 // tick at which it expires
	done  func(Result, error)
}

// ticksIn returns how many ticks a duration takes, at least one.
func (r *Replica) ticksIn(d time.Duration) uint64 {
	return max(1, uint64(d.Milliseconds())/max(1, r.tick))
}

func (s *searches) dueAt(tick uint64) {
	if s.due == 0 || tick < s.due {
		s.due = tick
	}
}

// Keys returns the next page of a listing, as of the time when the listing started. Decode the result's Value with
// fsm.DecodePage. The result's code is fsm.Forgotten if the listing has been dropped. The error is raft.ErrOverloaded
// or a failure of the state's table. After a table failure the node must stop, and the next Process also returns an
// error.
func (r *Replica) Keys(q Keys) (Result, error) {
	s, id := &r.searches, q.Listing
	l := s.listings[id]
	switch {
	case id == 0:
		begun, err := r.state.Listing(q.Span)
		if err != nil {
			return Result{}, fmt.Errorf("replica: listing keys: %w", err)
		}
		l = &listing{Listing: begun}
	case l == nil:
		return r.result(fsm.Result{Code: fsm.Forgotten}), nil
	}
	page, err := l.Page(q.After, q.Limit, q.Bytes)
	if err != nil {
		return Result{}, fmt.Errorf("replica: listing keys: %w", err)
	}
	l.read = l.read || !page.More
	switch {
	case id != 0:
	case l.read:
		if err := l.Close(); err != nil {
			return Result{}, fmt.Errorf("replica: listing keys: %w", err)
		}
		return r.result(fsm.Result{Value: page.Encode(), Revision: page.Revision}), nil
	case !s.roomForListing(r.core.Ticks() + r.ticksIn(listingIdle) - r.ticksIn(yieldAfter)):
		return Result{}, errorsOf(raft.ErrOverloaded, l.Close())
	default:
		for id == 0 || s.listings[id] != nil {
			id = s.dice.Uint64() >> 11 // 53 bits, so that JSON parsers do not round it
		}
		s.listings[id] = l
	}
	l.until = r.core.Ticks() + r.ticksIn(listingIdle)
	s.dueAt(l.until)
	page.Listing = id
	return r.result(fsm.Result{Value: page.Encode(), Revision: page.Revision}), nil
}

func errorsOf(first, second error) error {
	if second != nil {
		return fmt.Errorf("%w; %w", first, second)
	}
	return first
}

// roomForListing reports whether another listing can be kept, evicting one if necessary. It prefers a listing that was
// read to the end, and otherwise takes the oldest one that expires no later than tick most.
func (s *searches) roomForListing(most uint64) bool {
	if len(s.listings) < maxListings {
		return true
	}
	oldest, until := uint64(0), uint64(0)
	for id, l := range s.listings {
		if !l.read && l.until > most {
			continue
		}
		rank := l.until
		if l.read {
			rank = 0
		}
		if oldest == 0 || rank < until || rank == until && id < oldest {
			oldest, until = id, rank
		}
	}
	if oldest == 0 {
		return false
	}
	s.drop(oldest)
	return true
}

func (s *searches) drop(id uint64) {
	s.listings[id].Close() // the table reports its own errors
	delete(s.listings, id)
}

// Watch waits for this node to apply changes to the keys in span after the given index, and returns them in order and
// without gaps. It responds as soon as there is a change, or after wait. done is called once, either immediately or
// from a later Process or Tick.
//
// Decode the result's Value with fsm.DecodeEvents. The result's code is fsm.Forgotten if some of the changes are no
// longer in memory. The only error is raft.ErrOverloaded.
func (r *Replica) Watch(span fsm.Span, after uint64, wait time.Duration, done func(Result, error)) {
	now := r.core.Ticks()
	w := &watch{span: span, after: after, since: now, until: now + r.ticksIn(wait), done: done}
	if all := r.searches.watches; len(all) >= maxWatches && now-all[0].since >= r.ticksIn(yieldAfter) {
		oldest := all[0]
		r.searches.watches = slices.Delete(all, 0, 1)
		r.notifyWatch(oldest, true)
	}
	switch {
	case len(r.searches.watches) >= maxWatches:
		done(Result{}, raft.ErrOverloaded)
	case !r.notifyWatch(w, false):
		r.searches.watches = append(r.searches.watches, w)
		r.searches.dueAt(w.until)
	}
}

// notifyWatch completes a watch if it has new changes, and reports whether it did. If last is true, it completes the
// watch even without changes.
func (r *Replica) notifyWatch(w *watch, last bool) (over bool) {
	found, kept := r.state.Since(w.span, w.after, r.watchBytes)
	switch {
	case !kept:
		w.done(r.result(fsm.Result{Code: fsm.Forgotten}), nil)
	case len(found.Events) > 0 || last:
		w.done(r.result(fsm.Result{Value: found.Encode(), Revision: found.Revision}), nil)
	default:
		w.after = found.Revision
		return false
	}
	return true
}

// notifyWatches completes the watches that have new changes. Call it after applying entries.
func (r *Replica) notifyWatches() {
	s := &r.searches
	if applied := r.state.Applied(); applied != s.told {
		s.told = applied
		s.watches = slices.DeleteFunc(s.watches, func(w *watch) bool { return r.notifyWatch(w, false) })
	}
}

// endSearches ends the listings and watches that have expired.
func (r *Replica) endSearches() {
	s, now := &r.searches, r.core.Ticks()
	if s.due == 0 || now < s.due {
		return
	}
	s.due = 0
	s.watches = slices.DeleteFunc(s.watches, func(w *watch) bool {
		if now < w.until {
			s.dueAt(w.until)
			return false
		}
		return r.notifyWatch(w, true)
	})
	for id, l := range s.listings {
		if now >= l.until {
			s.drop(id)
		} else {
			s.dueAt(l.until)
		}
	}
}

// patience returns the number of ticks until the first listing or watch expires, capped at most.
func (s *searches) patience(now uint64, most int) int {
	if s.due == 0 || most == 0 {
		return most
	}
	return max(1, min(most, int(max(s.due, now+1)-now)))
}
