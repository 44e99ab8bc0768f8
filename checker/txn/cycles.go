package txn

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// A step is a transaction in a cycle, with the dependency that leads to the next. The last step leads to the first.
type step struct {
	txn   int32
	why   dependency
	order scope // the ordering guarantee from which the version order was derived
}

// later is a real-time dependency: a transaction completed before the next one started. The graph stores no such edges,
// because a shortest cycle has at most one.
const later dependency = 1 << 15

// A shape is a class of cycles, defined as a finite automaton over the dependencies along a walk.
type shape struct {
	name  string
	at    strength
	kinds dependency
	turns dependency // dependencies that take the second transition in next
	next  [][2]int8  // by state: next state for other dependencies and for turns; -1 rejects
	ends  int8       // lowest state in which the cycle may close
	loose bool       // walks start with an information flow, so that no two rw meet where the cycle closes
}

// shapes lists the classes of cycles to search for.
var shapes = []shape{
	{"G0", uncommitted, ww, 0, [][2]int8{{0, 0}}, 0, false},
	{"G1c", committed, clean, wr | unsure, [][2]int8{{0, 1}, {1, 1}}, 1, false},
	{"G-single", snapshot, whole, misses, [][2]int8{{0, 1}, {1, -1}}, 1, false},
	// In states 1 and 3 the last edge was an rw: the first one in state 1, and a later one in state 3.
	{"G-nonadjacent", snapshot, whole, misses, [][2]int8{{0, 1}, {2, -1}, {2, 3}, {4, -1}, {4, 3}}, 3, true},
	// In state 1 the last edge was an rw. In state 2 there have been two adjacent ones.
	{"G2-item", serial, whole, misses, [][2]int8{{0, 1}, {0, 2}, {2, 2}}, 2, false},
	// Any cycle that depends on a key that a scan did not find.
	{"G2", serial, whole, phantom, [][2]int8{{0, 1}, {1, 1}}, 1, false},
	// The remaining shapes match any cycle that a strength forbids. One exists whenever a component is cyclic.
	{"", uncommitted, ww, 0, [][2]int8{{0, 0}}, 0, false},
	{"", committed, clean, 0, [][2]int8{{0, 0}}, 0, false},
	{"", snapshot, whole, misses, [][2]int8{{0, 1}, {0, -1}}, 0, true},
	{"", serial, whole, 0, [][2]int8{{0, 0}}, 0, false},
}

// anyCycle holds, for each strength, the shape with which to search for its shortest forbidden cycle.
var anyCycle = map[strength]shape{
	atomic:   {"G-single", atomic, clean, 0, [][2]int8{{0, 0}}, 0, false},
	causal:   {"G-single", causal, clean, 0, [][2]int8{{0, 0}}, 0, false},
	prefix:   {"G-single", prefix, whole, misses, [][2]int8{{0, 1}, {0, -1}}, 0, true},
	snapshot: {"G-single", snapshot, whole, misses, [][2]int8{{0, 1}, {0, -1}}, 0, true},
	serial:   {"G2-item", serial, whole, 0, [][2]int8{{0, 0}}, 0, false},
}

// cycles finds dependency cycles, and reports the shortest of each class.
func (j *analysis) cycles() {
	g := newGraph(j.h, false)
	parts := make(map[forbids]*components)
	connect := func(s strength, within scope) *components {
		if within == realtime && (s < snapshot || g.followers == nil) {
			within = session // late nodes also show in this smaller graph
		}
		at := forbids{s, within}
		if parts[at] == nil {
			parts[at] = g.connect(at)
		}
		return parts[at]
	}
	// If the graph with all dependencies has no cycle and no late node, neither has any subgraph.
	all := connect(serial, realtime)
	if !all.cyclic && !all.tardy {
		if g.unordered() {
			j.inferred(g)
		}
		return
	}
	for _, within := range []scope{anybody, session, realtime} {
		if within != realtime && !(all.cyclic && connect(serial, within).cyclic) {
			continue
		}
		for _, late := range []bool{false, true} { // in a search from a late node, a real-time edge closes the cycle
			if late && within != realtime {
				continue
			}
			there := func(c *components) bool {
				return late && c.tardy || !late && c.cyclic && (within != realtime || c.kinds&inTime != 0)
			}
			for _, kind := range shapes {
				if kind.turns == phantom && !j.scanned {
					continue
				}
				if c := connect(kind.at, within); (!j.has(kind, within) || late && j.long(kind)) && there(c) {
					j.seek(c, late, kind, forbids{})
				}
			}
		}
	}
	j.inferred(g)
	if len(j.h.sql) > 0 {
		j.addExamples(connect(serial, anybody))
	}
}

// addExamples adds to each kind of write skew the shortest such cycle through every transaction, within a budget.
func (j *analysis) addExamples(c *components) {
	for _, kind := range shapes {
		a := j.found[kind.name]
		if a == nil || kind.at != serial || !c.cyclic {
			continue
		}
		s, met := newSearch(c, false), map[string]bool{}
		for _, start := range s.starts() {
			if s.steps < 0 {
				break
			}
			if cycle := j.h.shorten(s.from(start, kind, mostShort)); cycle != nil && !met[among(cycle)] {
				met[among(cycle)] = true
				example := c.g.explainCycle(cycle)
				example.Name, example.Count, example.at, example.Drawing = a.Name, 1, a.at, ""
				for _, step := range cycle {
					example.At = max(example.At, j.h.txns[step.txn].end)
				}
				a.Examples = append(a.Examples, example)
			}
		}
	}
}

// has reports whether a cycle of this shape has been found in the given scope or a weaker one. For an unnamed shape,
// any cycle counts that is forbidden at its strength.
func (j *analysis) has(kind shape, within scope) bool {
	if kind.name == "" {
		at := forbids{kind.at, within}
		return slices.ContainsFunc(j.cyclic, func(found forbids) bool { return !at.allows(found) })
	}
	return slices.ContainsFunc(suffix[:within+1], func(s string) bool { return j.found[kind.name+s] != nil })
}

// long reports whether a named shape has no cycle yet that is short enough to show in full. A stale read can usually be
// shown with only two transactions.
func (j *analysis) long(kind shape) bool {
	return kind.name != "" && !slices.ContainsFunc(suffix[:], func(s string) bool {
		found := j.found[kind.name+s]
		return found != nil && found.Short()
	})
}

var suffix = [...]string{"", "-process", "-realtime"}

// seek searches for cycles of a shape, and reports the shortest.
func (j *analysis) seek(c *components, late bool, kind shape, least forbids) {
	cycle, times := newSearch(c, late).shortest(kind)
	j.contradict(c.g, cycle, times, least)
}

// contradict classifies a cycle and records it as an anomaly. If least is not zero, it is the weakest level known to
// forbid the cycle. times is the number of similar cycles found.
func (j *analysis) contradict(g *graph, cycle []step, times int, least forbids) {
	if cycle == nil {
		return
	}
	cycle = j.h.shorten(cycle)
	phantoms := slices.ContainsFunc(cycle, func(s step) bool { return s.why == phantom })
	name, at := classify(cycle)
	if least != (forbids{}) {
		at.strength = least.strength
		if g.followers != nil || g.pairs != nil { // the edges may rely on orders that the cycle does not show
			at.scope = max(at.scope, least.scope)
		}
		if name = strings.TrimSuffix(name, suffix[at.scope]); name != "G-nonadjacent" {
			name = anyCycle[at.strength].name
		}
		name += suffix[at.scope]
	}
	if phantoms {
		if name = "G2"; at.strength < serial {
			name = "phantom"
		}
		name += suffix[at.scope]
	}
	last := slices.MaxFunc(cycle, func(a, b step) int { return cmp.Compare(j.h.end(a.txn), j.h.end(b.txn)) }).txn
	anomaly := g.explainCycle(cycle)
	if known := j.found[name]; known != nil {
		if times = max(times, known.Count); known.at == at && known.Circle <= anomaly.Circle ||
			known.at != at && !at.allows(known.at) {
			known.Count = times
			return
		}
	}
	delete(j.found, name)
	j.addAnomaly(name, at, last, func() (string, []string) { return anomaly.Text, anomaly.Story })
	j.found[name].Drawing, j.found[name].Circle, j.found[name].Count = anomaly.Drawing, anomaly.Circle, times
	j.cyclic = append(j.cyclic, at)
}

// shorten removes each transaction from a cycle whose neighbors also depend on each other directly.
func (h *History) shorten(cycle []step) []step {
	var short []step
	for i, s := range cycle {
		if last := len(short) - 1; last >= 0 {
			if why := h.compose(short[last], s, cycle[(i+1)%len(cycle)].txn); why != 0 {
				short[last].why = why
				continue
			}
		}
		short = append(short, s)
	}
	if last := len(short) - 1; last > 1 {
		if why := h.compose(short[last], short[0], short[1].txn); why != 0 {
			short[last].why = why
			return short[1:]
		}
	}
	return short
}

// compose returns a direct dependency from s to end that bypasses next, or 0 if there is none.
func (h *History) compose(s, next step, end int32) dependency {
	switch {
	case s.txn == end:
	case s.why == process && next.why == process:
		return process
	case s.why|next.why == process|later:
		return later
	case s.why == rw && next.why&(ww|unsure) != 0: // a transaction that missed a version missed all later ones too
		if key, _ := h.link(s, end); key >= 0 {
			return rw
		}
	}
	return 0
}

// classify returns a cycle's anomaly name and the weakest level that forbids it.
func classify(cycle []step) (string, forbids) {
	blind, adjacent, flows, updates := 0, false, false, false
	at := forbids{}
	for i, s := range cycle {
		if at.scope = max(at.scope, s.order); s.order != anybody {
			at.strength = snapshot // weaker levels allow a later read to see an older version
		}
		switch s.why {
		case rw, phantom:
			blind++
			adjacent = adjacent || len(cycle) > 1 && cycle[(i+1)%len(cycle)].why&misses != 0
		case wr, unsure:
			flows = true
		case update:
			updates = true
		case process:
			at.scope = max(at.scope, session)
		case later:
			at.scope = realtime
		}
	}
	name := "G0"
	switch {
	case blind > 1 && adjacent:
		name, at.strength = "G2-item", serial
	case blind > 1:
		name, at.strength = "G-nonadjacent", snapshot
	case blind == 1 || updates:
		name, at.strength = "G-single", snapshot
	case flows:
		name, at.strength = "G1c", max(at.strength, committed)
	}
	return name + suffix[at.scope], at
}

// A search looks for the shortest cycle through each candidate node, by iterative deepening.
type search struct {
	c     *components
	late  bool // the cycle closes with a real-time edge to its first node
	queue []visited
	steps int // remaining budget; no further start node is tried once it is used up
}

type visited struct {
	node   int32
	from   int32 // queue index of the predecessor; -1 for the first node
	why    dependency
	state  int8
	length int16
}

const (
	states    = 8 // maximum number of states of a shape
	mostShort = 8 // maximum cycle length for iterative deepening
)

func newSearch(c *components, late bool) *search {
	if c.g.met == nil {
		c.g.met = make([]uint32, c.g.nodes*states)
	}
	s := &search{c: c, late: late}
	s.rest()
	return s
}

// rest resets the budget, in proportion to the size of the graph, so that the total time stays linear.
func (s *search) rest() { s.steps = 4*len(s.c.g.edges) + 10_000 }

// starts returns the nodes at which a cycle may start.
func (s *search) starts() []int32 {
	var all []int32
	for v := range s.c.g.h.txns {
		if s.late && s.c.late(s.c.start(int32(v))) || !s.late && s.c.size[s.c.part[s.c.commit(int32(v))]] > 1 {
			all = append(all, int32(v))
		}
	}
	return all
}

// shortest returns the shortest cycle of a shape that it finds within the budget, and the number of cycles found of
// that length.
func (s *search) shortest(kind shape) (best []step, times int) {
	starts := s.starts()
	for length := int16(2); kind.name != "" && length <= mostShort && s.steps > 0; length++ {
		met := make(map[string]bool) // distinct cycles, by their sets of transactions
		for _, start := range starts {
			if found := s.from(start, kind, length); found != nil {
				if best == nil {
					best = found
				}
				met[among(found)] = true
			}
			if s.steps < 0 {
				break
			}
		}
		if best != nil {
			return best, len(met)
		}
	}
	s.rest() // fall back to a search without a length limit, from as many nodes as the budget allows
	for _, start := range starts {
		if found := s.from(start, kind, math.MaxInt16); found != nil && (best == nil || len(found) < len(best)) {
			best = found
		}
		if s.steps < 0 {
			break
		}
	}
	return best, 1
}

// among returns a key that identifies the set of transactions in a cycle.
func among(cycle []step) string {
	var all []int32
	for _, s := range cycle {
		all = append(all, s.txn)
	}
	slices.Sort(all)
	return fmt.Sprint(all)
}

// from returns the shortest cycle through start with at most most edges, or nil.
func (s *search) from(start int32, kind shape, most int16) []step {
	g, h := s.c.g, s.c.g.h
	g.round++
	s.queue = append(s.queue[:0], visited{node: start, from: -1})
	begin := h.txns[start].begin
	own := s.c.part[s.c.commit(start)]
	for at := 0; at < len(s.queue); at++ {
		v := s.queue[at]
		if s.late && at > 0 && g.end(v.node) < begin && v.state >= kind.ends {
			return s.cycle(at, later)
		}
		if v.length >= most {
			continue
		}
		for _, e := range g.out(v.node) {
			why, to := e.dependency(), e.to()
			s.steps--
			if why&s.c.kinds == 0 || at == 0 && kind.loose && !s.late && why&(misses|onwards) != 0 {
				continue
			}
			if why&misses != 0 && g.informs(v.node, to) {
				continue // an information flow already orders the two, so prefer that edge
			}
			state, length := v.state, v.length
			length++
			if why&kind.turns != 0 {
				state = kind.next[state][1]
			} else if s.c.lossy && why&overwrites != 0 {
				state = 1 // the walk is now at the target's commit, as after an rw
			} else if why&onwards == 0 {
				state = kind.next[state][0]
			}
			if state < 0 {
				continue
			}
			if to == start {
				if !s.late && state >= kind.ends {
					s.queue = append(s.queue, visited{node: to, from: int32(at), why: why, state: state})
					return s.cycle(len(s.queue)-1, 0)
				}
				continue
			}
			if s.late && s.c.soon[s.c.start(to)] >= begin || !s.late && s.c.part[s.c.start(to)] != own &&
				s.c.part[s.c.commit(to)] != own {
				continue
			}
			if mark := &g.met[int(to)*states+int(state)]; *mark != g.round {
				*mark = g.round
				s.queue = append(s.queue, visited{to, int32(at), why, state, length})
			}
		}
	}
	return nil
}

// cycle returns the path to a queue entry, without virtual nodes. If closing is not 0, it is added as the last edge.
func (s *search) cycle(at int, closing dependency) (steps []step) {
	if closing != 0 {
		steps = append(steps, step{txn: s.queue[at].node, why: closing})
	}
	for v := s.queue[at]; v.from >= 0; {
		why, order := v.why, anybody
		v = s.queue[v.from]
		for int(v.node) >= len(s.c.g.h.txns) {
			switch why {
			case inSession:
				order = session
			case inTime:
				order = realtime
			}
			why = v.why
			v = s.queue[v.from]
		}
		switch why {
		case wroteInSession:
			order = session
		case wroteInTime:
			order = realtime
		}
		steps = append(steps, step{v.node, why, order})
	}
	slices.Reverse(steps)
	return steps
}

func (h *History) end(txn int32) time.Duration {
	if h.txns[txn].outcome != acknowledged {
		return never
	}
	return h.txns[txn].end
}
