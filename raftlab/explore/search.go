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

// Options are how a search is done.
type Options struct {
	Bounds  Bounds
	Workers int   // 0 for one a processor
	Memory  int64 // bytes that the states may take, about; 0 for 2 GiB
	// Progress is told how far the search is after each further step from the beginning; nil for nobody.
	Progress func(Result)

	// For tests.
	plant    func(*disk) // what a bug does to a disk at each restart
	anyOrder bool        // steps are tried in all orders
}

// Result is what a search came to.
type Result struct {
	Bounds  Bounds        `json:"bounds"`
	States  int64         `json:"states"` // different ones, all judged
	Tried   int64         `json:"steps"`  // that were looked at
	Depth   int           `json:"depth"`  // up to how many steps from the beginning all states were seen
	Whole   bool          `json:"whole"`  // there are no other states within the bounds
	Nodes   int           `json:"nodes"`  // different states of single nodes
	Ended   string        `json:"ended,omitempty"`
	Took    time.Duration `json:"took_ns"`
	Failure *Failure      `json:"failure,omitempty"`
}

// NothingBroken is the Verdict of a search that saw all states within its bounds, and no violation.
const NothingBroken = "all states, nothing broken"

// Verdict says what a search came to in a few words.
func (r Result) Verdict() string {
	switch {
	case r.Failure != nil:
		return r.Failure.Invariant + " is broken"
	case r.Whole:
		return NothingBroken
	}
	return r.Ended + ", nothing broken"
}

// Failure is a broken invariant, and the shortest way to it.
type Failure struct {
	Invariant string `json:"invariant"`
	Text      string `json:"text"`
	Steps     int    `json:"steps"` // from the beginning
	Scenario  string `json:"scenario"`
}

// search is one that is under way.
type search struct {
	*world
	seen  *seen
	trail trail
	limit int64

	growing sync.RWMutex
	level   []block
	next    atomic.Int64 // block of the level to be taken
	tried   atomic.Int64

	mu      sync.Mutex
	coming  []block
	failure *found
	ended   string
}

// found is a broken invariant: the last of its steps leads from a state in the trail.
type found struct {
	from uint32
	step int
	err  error
}

// Run goes through all states. An error says that it could not begin.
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
		if r.Failure, err = s.tell(workers[0], s.failure); err != nil {
			return r, err
		}
	}
	return r, nil
}

// run takes blocks of the level until there are none.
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
						broken = w.judge(&c, next, m)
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

// most is how many states a block leads to at most, about.
const most = 1 << 16

// room makes room for what a block leads to, and reports whether there is any.
func (s *search) room(ctx context.Context) bool {
	ended := ""
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		ended = "it was interrupted"
	case ctx.Err() != nil:
		ended = "the time is over"
	case s.trail.next.Load() > mostStates-most:
		ended = "there are more states than have a number"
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

// grow doubles the set of what was seen, while nobody uses it, and tells why it cannot.
func (s *search) grow() (ended string) {
	s.growing.Lock()
	defer s.growing.Unlock()
	if !s.seen.full(most) {
		return ""
	}
	if s.bytes()+s.seen.bytes() > s.limit {
		return fmt.Sprintf("its memory of %d MiB is full", s.limit>>20)
	}
	s.seen.grow()
	return ""
}

// bytes is how much memory the states take, about.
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
