package explore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"coup/raftnode/raft"
	"coup/raftnode/raft/invariant"
)

// Options configures a search.
type Options struct {
	Bounds  Bounds
	Workers int   // 0 for one per CPU
	Memory  int64 // approximate memory limit in bytes; 0 for 2 GiB
	// Progress, if not nil, is called after each level of the search.
	Progress func(Result)

	// For tests.
	plant    func(*disk) // simulates a bug by modifying a disk at each restart
	anyOrder bool        // disables the partial-order reduction
}

// A Result is the outcome of a search.
type Result struct {
	Bounds  Bounds        `json:"bounds"`
	States  int64         `json:"states"` // distinct states, all checked
	Tried   int64         `json:"steps"`  // steps examined
	Depth   int           `json:"depth"`  // all states up to this depth were visited
	Whole   bool          `json:"whole"`  // every state within the bounds was visited
	Nodes   int           `json:"nodes"`  // distinct states of individual nodes
	Ended   string        `json:"ended,omitempty"`
	Took    time.Duration `json:"took_ns"`
	Failure *Failure      `json:"failure,omitempty"`
}

// NothingBroken is the Verdict of a search that visited every state within its bounds and found no violation.
const NothingBroken = "all states explored, no violation"

// Verdict summarizes the result in a few words.
func (r Result) Verdict() string {
	switch {
	case r.Failure != nil:
		return r.Failure.Invariant + " is violated"
	case r.Whole:
		return NothingBroken
	}
	return r.Ended + ", nothing broken"
}

// A Failure is an invariant violation and a shortest scenario that leads to it.
type Failure struct {
	Invariant string `json:"invariant"`
	Text      string `json:"text"`
	Steps     int    `json:"steps"` // length of the schedule
	Scenario  string `json:"scenario"`
}

// search is the state of a running search.
type search struct {
	*world
	seen  *seen
	trail trail
	limit int64

	growing sync.RWMutex
	level   []block
	next    atomic.Int64 // index of the next block of level to expand
	tried   atomic.Int64

	mu      sync.Mutex
	coming  []block
	failure *found
	ended   string
}

// found is a violation, identified by a state in the trail and the step from it.
type found struct {
	from uint32
	step int
	err  error
}

// Run searches the states within o.Bounds. A violation is reported in Result.Failure. An error means that the search
// could not start, or could not retrace the path to a violation.
func Run(ctx context.Context, o Options) (Result, error) {
	began := time.Now()
	if err := o.Bounds.Validate(); err != nil {
		return Result{}, err
	}
	o.Workers = cmp.Or(max(0, o.Workers), runtime.GOMAXPROCS(0))
	o.Memory = cmp.Or(max(0, o.Memory), 2<<30)
	s := &search{world: newWorld(o), seen: newSeen(1 << 16), limit: o.Memory}
	workers := make([]*worker, o.Workers)
	for i := range workers {
		workers[i] = &worker{world: s.world, check: invariant.New()}
	}
	first, err := workers[0].begin()
	if v := new(invariant.Violation); errors.As(err, &v) {
		return Result{Bounds: o.Bounds, States: 1, Took: time.Since(began), Failure: &Failure{
			Invariant: v.Invariant, Text: v.Text, Scenario: fmt.Sprintf("# %v\n%send without healing\n", v, o.Bounds.prologue()),
		}}, nil
	}
	if err != nil {
		return Result{}, err
	}
	s.seen.add(s.hash(first))
	first.number = s.trail.add(0, 0)
	s.level = []block{s.pack(nil, first)}
	r := Result{Bounds: o.Bounds}
	for len(s.level) > 0 && s.failure == nil && s.ended == "" && (o.Bounds.Steps == 0 || r.Depth < o.Bounds.Steps) {
		s.next.Store(0)
		s.coming = nil
		var running sync.WaitGroup
		for _, w := range workers {
			running.Go(func() { s.run(ctx, w) })
		}
		running.Wait()
		s.level = s.coming
		if s.failure == nil && s.ended == "" {
			r.Depth++
		}
		r.States, r.Tried, r.Nodes, r.Took = s.seen.count.Load(), s.tried.Load(), s.nodes.len(), time.Since(began)
		if o.Progress != nil {
			o.Progress(r)
		}
	}
	r.Ended, r.Whole = s.ended, s.failure == nil && s.ended == ""
	if s.failure != nil {
		if r.Failure, err = s.retrace(workers[0], s.failure); err != nil {
			return r, err
		}
	}
	return r, nil
}

// run expands blocks of the current level until none remain.
func (s *search) run(ctx context.Context, w *worker) {
	var out block
	var c state
	hand := func() {
		s.mu.Lock()
		s.coming = append(s.coming, out)
		s.mu.Unlock()
		out = nil
	}
	for {
		i := int(s.next.Add(1) - 1)
		if i >= len(s.level) {
			break
		}
		if !s.room(ctx) {
			return
		}
		s.growing.RLock()
		for in := s.level[i]; len(in) > 0; {
			in = s.unpack(in, &c)
			step := 0
			w.expand(&c, func(m move, next *state, broken error) bool {
				step++
				if broken == nil {
					if !s.seen.add(s.hash(next)) {
						return true
					}
					if !w.judged(m) {
						broken = w.checkStep(&c, next, m)
					}
				}
				if broken != nil {
					s.mu.Lock()
					if f := s.failure; f == nil || c.number < f.from {
						s.failure = &found{c.number, step, broken}
					}
					s.mu.Unlock()
					return false
				}
				next.number = s.trail.add(c.number, step)
				if out = s.pack(out, next); len(out) >= blockWords {
					hand()
				}
				return true
			})
			s.tried.Add(int64(step))
		}
		s.growing.RUnlock()
		s.level[i] = nil
	}
	if len(out) > 0 {
		hand()
	}
}

// most is an estimated upper bound on the number of successors of one block.
const most = 1 << 16

// room ensures that there is space for the successors of one block, and reports whether the search can continue.
func (s *search) room(ctx context.Context) bool {
	ended := ""
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		ended = "it was interrupted"
	case ctx.Err() != nil:
		ended = "the time budget ran out"
	case s.trail.next.Load() > mostStates-most:
		ended = "the number of states exceeds the limit"
	case s.full():
		ended = s.grow()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = cmp.Or(s.ended, ended)
	return s.failure == nil && s.ended == ""
}

func (s *search) full() bool {
	s.growing.RLock()
	defer s.growing.RUnlock()
	return s.seen.full(most)
}

// grow doubles the set of visited states under an exclusive lock. If that would exceed the memory limit, it returns the
// reason for ending the search.
func (s *search) grow() (ended string) {
	s.growing.Lock()
	defer s.growing.Unlock()
	if !s.seen.full(most) {
		return ""
	}
	if s.bytes()+s.seen.bytes() > s.limit {
		return fmt.Sprintf("the memory limit of %d MiB was reached", s.limit>>20)
	}
	s.seen.grow()
	return ""
}

// bytes estimates the memory that the search uses.
func (s *search) bytes() int64 {
	const node = 4 << 10
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen.bytes() + s.trail.bytes() + int64(len(s.level)+len(s.coming))*blockWords*4 + int64(s.nodes.len())*node
}

func newWorld(o Options) *world {
	b := o.Bounds
	x := &world{bounds: b, plant: o.plant, anyOrder: o.anyOrder}
	for i := range b.Voters + b.Learners {
		x.names = append(x.names, raft.NodeID(fmt.Sprintf("raft-%d", i)))
	}
	for _, voters := range orders(x.names[:b.Voters]) {
		for _, learners := range orders(x.names[b.Voters:]) {
			if len(x.renamings) < maxRenamings {
				x.renamings = append(x.renamings, append(voters[:len(voters):len(voters)], learners...))
			}
		}
	}
	x.changes = b.changes(x.names)
	x.prefixes.known = map[invariant.Mark][]uint64{{}: make([]uint64, len(x.renamings))}
	return x
}
