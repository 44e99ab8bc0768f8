package server

import (
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
)

func (s *Server) enlist(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	return s.set(w, r, "enlist", fsm.Enlist)
}

func (s *Server) delist(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var body api.DeleteRequest
	if refusal := s.decode(w, r, &body); refusal != nil {
		return nil, refusal
	}
	return s.change(r, "delist", body.InSession, &request{command: fsm.Command{Op: fsm.Delist}})
}

// list responds with the items of a list, either immediately or once the list has changed.
func (s *Server) list(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	name, refusal := s.name(r)
	if refusal != nil {
		return nil, refusal
	}
	var list fsm.List
	var answer *api.Answer
	if query := r.URL.Query(); query.Has("after") {
		after, err := strconv.ParseUint(query.Get("after"), 10, 64)
		if err != nil || len(query) > 1 || len(query["after"]) > 1 {
			return nil, refused(api.BadRequest, "after must be a number, and cannot be combined with other parameters")
		}
		list, answer, refusal = s.watch(r, name, after)
	} else if q, wrong := consistent(r); wrong != nil {
		return nil, wrong
	} else {
		q.command.Key = name
		list, answer, refusal = s.members(r, q, 0)
	}
	if refusal != nil {
		return nil, refusal
	}
	return List(list, answer), nil
}

// watch returns a list once this node has applied a change to it after the given index, or after the request timeout.
func (s *Server) watch(r *http.Request, name string, after uint64) (list fsm.List, answer *api.Answer,
	refusal *api.Error) {
	enough := time.NewTimer(s.o.RequestTimeout)
	defer enough.Stop()
	ok := s.loop.watches.Await(name, after, func() (same bool) {
		list, answer, refusal = s.members(r, &request{stale: true, command: fsm.Command{Key: name}}, s.o.RequestTimeout)
		return refusal == nil && list.Latest <= after
	}, func(change *Waiter) (again bool) {
		shareOf(r.Context()).reserve(-listBytes(list)) // release the list's memory while waiting
		list.Items = nil
		select {
		case <-change.made:
		case <-enough.C:
		case <-r.Context().Done(): // the client is gone
			trailOf(r.Context()).restart()
			return false
		case <-s.loop.ended: // the next read reports the error
		case <-s.draining:
			answer, refusal = nil, refused(api.Unavailable, "the node is stopping")
			return false
		}
		trailOf(r.Context()).restart()
		return true
	})
	if !ok {
		return list, nil, refused(api.Overloaded, "more than %d lists are watched", maxWatches)
	}
	return list, answer, refusal
}

// members reads the list that q names, with q's consistency. All watchers of a list wake up together and can exhaust
// the memory budget, so members retries for up to patience while others send their responses.
func (s *Server) members(r *http.Request, q *request, patience time.Duration) (list fsm.List, answer *api.Answer,
	refusal *api.Error) {
	begun, pause := time.Now(), mostRoomPause/8
	for {
		var found fsm.List // written by the loop's goroutine until the request completes
		query := &request{read: true, stale: q.stale, how: q.how, command: q.command}
		query.order = ReadList(q.command.Key, q.stale, q.how, &found)
		if answer, refusal = s.ended(r, "list", query); refusal != nil {
			return fsm.List{}, nil, refusal
		}
		size := listBytes(found)
		if shareOf(r.Context()).reserve(size) {
			return found, answer, nil
		}
		if time.Since(begun) >= patience || int64(size) > s.o.MaxClientBytes {
			return fsm.List{}, nil, s.spent()
		}
		select {
		case <-time.After(pause/2 + rand.N(pause)):
		case <-r.Context().Done():
		}
		pause = min(2*pause, mostRoomPause)
	}
}

// listBytes returns the approximate size of a list in a response.
func listBytes(l fsm.List) (size int) {
	for _, i := range l.Items {
		size += itemBytes + len(i.Value)
	}
	return size
}

// mostRoomPause is the approximate maximum backoff while waiting for room in the memory budget.
const mostRoomPause = 200 * time.Millisecond

// itemBytes is the approximate size of an item in a response, excluding its value.
const itemBytes = 64

// maxWatches limits the number of clients waiting for lists to change. More are rejected.
const maxWatches = 1024

// Waiters tracks the clients that are waiting for a list to change. The server uses it, as can a program that drives a
// replica itself. The zero value is ready to use.
type Waiters struct {
	mu      sync.Mutex
	waiting map[*Waiter]struct{}
	told    uint64 // index of the last list change that Tell handled
}

// A Waiter is one client waiting for a list to change.
type Waiter struct {
	list  string
	after uint64
	made  chan struct{} // signaled when the list has changed, or when the waiter is evicted
	since time.Time
}

// yieldAfter is how long a client must have waited before it can be evicted to make room for another.
const yieldAfter = time.Second

// yield evicts the longest-waiting client, which must then repeat its request. It returns false if that client has
// waited for less than yieldAfter. w.mu must be held.
func (w *Waiters) yield() bool {
	var oldest *Waiter
	for one := range w.waiting {
		if oldest == nil || one.since.Before(oldest.since) {
			oldest = one
		}
	}
	if time.Since(oldest.since) < yieldAfter {
		return false
	}
	delete(w.waiting, oldest)
	ring(oldest.made)
	return true
}

// Wait registers a waiter that is notified once the list changes after the given index. ok is false if there are too
// many waiters.
func (w *Waiters) Wait(list string, after uint64) (added *Waiter, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.waiting) >= maxWatches && !w.yield() {
		return nil, false
	}
	if w.waiting == nil {
		w.waiting = make(map[*Waiter]struct{})
	}
	added = &Waiter{list, after, make(chan struct{}, 1), time.Now()}
	w.waiting[added] = struct{}{}
	return added, true
}

// Await reads a list and, if it has not changed after the given index, waits for a change and reads it again. read
// reads the list and reports whether it is unchanged. wait blocks until the change, and reports whether to read again.
// ok is false if there are too many waiters. Simulated clients also use Await.
func (w *Waiters) Await(list string, after uint64, read func() (same bool), wait func(*Waiter) (again bool)) (ok bool) {
	change, ok := w.Wait(list, after)
	if !ok {
		return false
	}
	defer w.remove(change)
	// The waiter is registered before the first read, so no change can be missed.
	if read() && wait(change) {
		read()
	}
	return true
}

func (w *Waiters) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.waiting)
}

func (w *Waiters) remove(gone *Waiter) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.waiting, gone)
}

// Told reports whether a waiter has been notified, and removes it if so.
func (w *Waiters) Told(by *Waiter) bool {
	select {
	case <-by.made:
		w.remove(by)
		return true
	default:
		return false
	}
}

// Tell notifies the waiters whose lists have changed. Call it at the end of each turn of the loop.
func (w *Waiters) Tell(r Replica) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.waiting) == 0 {
		return
	}
	changed := r.List("").Changed
	if changed == w.told {
		return
	}
	w.told = changed
	for one := range w.waiting {
		if r.List(one.list).Latest > one.after {
			ring(one.made)
		}
	}
}
