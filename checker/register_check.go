package checker

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
	"golang.org/x/sync/errgroup"

	"coup/history"
)

// Outcome is how checking one key ended.
type Outcome string

// The outcomes.
const (
	Linearizable    Outcome = "ok"
	NotLinearizable Outcome = "violation"
	Unknown         Outcome = "unknown" // a budget ran out
)

// LinearizabilityResult is how checking all keys ended.
type LinearizabilityResult struct {
	Keys    int         `json:"keys"`
	Ops     int         `json:"ops"` // that bear on the matter
	OK      int         `json:"ok"`  // keys
	Suspect []KeyResult `json:"suspect"`
	// Porcupine is the number of keys that Porcupine decided, alone or as a cross-check.
	Porcupine int `json:"porcupine,omitempty"`
}

// KeyResult is how checking a key ended that did not prove linearizable.
type KeyResult struct {
	Key     string  `json:"key"`
	Outcome Outcome `json:"outcome"`
	Reason  string  `json:"reason,omitempty"` // why it is unknown
	Ops     int     `json:"ops"`
	Open    int     `json:"open"` // of these, of unknown outcome
	// Explanation tells a violation in plain language, a line each. Only the first few broken keys have
	// one, and a page.
	Explanation []string `json:"explanation,omitempty"`
	// when the answer came that no order explains; 0 without an explanation
	At time.Duration `json:"at_ns,omitempty"`
	// how many operations suffice to prove the violation; they end the explanation
	Proof int    `json:"proof,omitempty"`
	Page  string `json:"page,omitempty"` // file name of the drawing, in Options.Pages
	// Contested says that two methods come to different answers, so that one of the checkers is broken. Disagreement says
	// which.
	Contested    bool   `json:"contested,omitempty"`
	Disagreement string `json:"disagreement,omitempty"`

	searched bool        // Porcupine decided the key
	proving  []Operation // the same operations, where they are few
	conflict *conflict   // nil where a search has to find it
}

// Linearizability checks each key on its own, which is as good as checking all at once (Herlihy and
// Wing, Locality).
func Linearizability(ctx context.Context, evidence Evidence, options Options) LinearizabilityResult {
	options = options.withDefaults()
	ctx, cancel := context.WithTimeout(ctx, options.Timeout)
	defer cancel()
	keys := evidence.keys()
	for i := range keys {
		keys[i].ops = begun(keys[i].ops, Register, options.Initial)
	}
	results := checkKeys(ctx, keys, options)
	total := LinearizabilityResult{Keys: len(keys), Suspect: []KeyResult{}}
	explained := 0
	for i, r := range results {
		total.Ops += r.Ops
		if r.searched {
			total.Porcupine++
		}
		if r.Outcome == Linearizable {
			total.OK++
			continue
		}
		if r.Outcome == NotLinearizable && explained < mostExplained {
			explained++
			found := prove(ctx, keys[i].ops, r.conflict, options.budget())
			r.Explanation, r.proving, r.At = found.explain(evidence)
			r.Proof = len(found.ops)
			r.Page = draw(ctx, r.Key, found.ops, evidence, options)
		}
		total.Suspect = append(total.Suspect, r)
	}
	return total
}

// checkKeys checks the keys, by as many workers as the options say.
func checkKeys(ctx context.Context, keys []keyOps, options Options) []KeyResult {
	results := make([]KeyResult, len(keys))
	var workers errgroup.Group
	workers.SetLimit(options.Workers)
	for i, key := range keys {
		workers.Go(func() error {
			results[i] = checkKey(ctx, key, options)
			return nil
		})
	}
	_ = workers.Wait() // there are no errors
	return results
}

// mostExplained is how many broken keys are explained and drawn: when there are more, they broke
// together.
const mostExplained = 10

func checkKey(ctx context.Context, key keyOps, options Options) KeyResult {
	if options.Once && !options.Search {
		if outcome, _ := decide(ctx, key.ops, options.KeyTimeout); outcome == Linearizable {
			return KeyResult{Key: key.key, Outcome: outcome, Ops: counted(key.ops)}
		}
	}
	ops := relevant(key.ops)
	result := KeyResult{Key: key.key, Ops: counted(ops)}
	for _, op := range ops {
		if op.Outcome == history.Info {
			result.Open++
		}
	}
	if !options.Search {
		if result.Outcome, result.conflict = decide(ctx, key.ops, options.KeyTimeout); result.Outcome != Unknown {
			result.Contested = result.Outcome == NotLinearizable && result.conflict == nil && certified(ops)
			result.referee(ctx, ops)
			return result
		}
	}
	result.Outcome, result.Reason = search(ctx, ops, options.budget())
	result.searched = result.Outcome != Unknown
	switch {
	case result.Outcome == Unknown && certified(ops):
		result.Outcome, result.Reason = Linearizable, ""
	case result.Outcome == NotLinearizable:
		result.Contested = certified(ops)
	}
	return result
}

// decide judges a register without a search. It says why one is broken, unless only its states tell.
func decide(ctx context.Context, ops []history.Op, most time.Duration) (Outcome, *conflict) {
	b := judge(ops)
	if b.unsure != "" {
		b.broken = fromNowhere(ops)
	}
	switch {
	case b.broken != nil:
		return NotLinearizable, b.broken
	case b.unsure == "":
		return Linearizable, nil
	}
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	return follow(ctx, ops), nil
}

// What Porcupine may cost that has another method's answer confirmed. It suffices for the keys of a run.
const (
	mostRefereed  = 2000 // operations
	refereeTime   = time.Second
	refereeMemory = 16 << 20
)

// referee has Porcupine judge, too, where it is cheap.
func (r *KeyResult) referee(ctx context.Context, ops []history.Op) {
	if len(ops) > mostRefereed {
		return
	}
	outcome, _ := search(ctx, ops, budget{refereeTime, refereeMemory})
	if r.searched = outcome != Unknown; !r.searched || outcome == r.Outcome {
		return
	}
	r.Contested, r.Disagreement = true, "the fast method finds a linearization, and a search finds none"
	if outcome == Linearizable {
		r.Disagreement = "the fast method finds no linearization, and a search finds one"
	}
	r.Outcome = NotLinearizable
}

// isBroken reports whether a part of a history is surely not linearizable.
func isBroken(ctx context.Context, ops []history.Op, budget budget) bool {
	outcome, _ := decide(ctx, ops, budget.time)
	if outcome == Unknown {
		outcome, _ = search(ctx, ops, budget)
	}
	return outcome == NotLinearizable
}

// relevant leaves out what says nothing: reads that did not succeed, what surely had no effect
// (unless it was a refusal, which tells what the register did not hold), and, where there are no
// refusals, what has an unknown outcome and wrote a value that was never seen. Such an operation can
// be taken out of any linearization: between it and the next write nothing looks at the register.
func relevant(ops []history.Op) []history.Op {
	refusals := slices.ContainsFunc(ops, func(op history.Op) bool { return isMismatch(op) && op.Held == nil })
	seen := known(ops)
	left := make([]history.Op, 0, len(ops))
	for _, op := range ops {
		_, written := changes(&op)
		lost := op.Outcome == history.Info && op.F != history.Read
		if op.Outcome == history.OK || isMismatch(op) || lost && (refusals || seen[written]) {
			left = append(left, op)
		}
	}
	return left
}

// known are the values that operations found or expected.
func known(ops []history.Op) map[history.Value]bool {
	seen := make(map[history.Value]bool)
	for i := range ops {
		old, _ := changes(&ops[i])
		seen[old], seen[found(ops[i].Out)], seen[ops[i].Held] = true, true, true
	}
	return seen
}

// budget is what a search may cost.
type budget struct {
	time   time.Duration
	memory int64 // bytes
}

func (o Options) budget() budget {
	return budget{time: o.KeyTimeout, memory: o.MaxMemory / int64(o.Workers)}
}

// entryCost is what Porcupine remembers of a state beside the set of operations behind it, in bytes:
// slice headers, the boxed state and a share of the map.
const entryCost = 192

// search looks for a linearization of operations on one register.
func search(ctx context.Context, ops []history.Op, budget budget) (Outcome, string) {
	return specifications[Register].search(ctx, ops, budget)
}

// search has Porcupine look for a linearization of operations on one object. It says why it has no answer.
func (s specification) search(ctx context.Context, ops []history.Op, budget budget) (Outcome, string) {
	meter := newMeter(ctx, budget.memory, len(ops))
	result := porcupine.CheckOperationsTimeout(inTurn(meter.model(s), ops), operations(ops, history.Never), budget.time)
	switch {
	case result == porcupine.Ok:
		return Linearizable, ""
	case meter.stopped.Load() && ctx.Err() != nil:
		return Unknown, "the time for all keys ran out"
	case meter.stopped.Load():
		return Unknown, fmt.Sprintf("%d MiB were not enough to search %d operations", budget.memory>>20, len(ops))
	case result == porcupine.Illegal:
		return NotLinearizable, ""
	}
	return Unknown, fmt.Sprintf("%v were not enough to search %d operations", budget.time, len(ops))
}

// meter stops a search that has cost too much. Porcupine remembers at most one entry for each step
// that the model allows, so counting those bounds its memory. Once stopped, the model allows nothing,
// and the search backs out within a few steps an operation; what it then answers means nothing. A
// search that timed out may still run for a moment after Porcupine has answered, hence the atomics.
type meter struct {
	ctx     context.Context
	left    atomic.Int64 // bytes
	cost    int64        // bytes an entry
	stopped atomic.Bool
}

func newMeter(ctx context.Context, memory int64, ops int) *meter {
	m := &meter{ctx: ctx, cost: entryCost + int64(8*((ops+63)/64))}
	m.left.Store(memory)
	return m
}

func (m *meter) model(s specification) porcupine.Model {
	seed := maphash.MakeSeed()
	return porcupine.Model{
		Init: func() any { return s.initial },
		Step: func(state, input, _ any) (bool, any) {
			if !m.goesOn() {
				return false, state
			}
			op := input.(history.Op)
			ok, next := s.step(state.(history.Value), op)
			if list, long := next.(history.List); long {
				m.left.Add(-int64(len(list.String())))
			}
			if !ok && op.Outcome == history.Info {
				return true, state // it did not take effect
			}
			if ok {
				m.left.Add(-m.cost)
			}
			return ok, next
		},
		Hash:              func(state any) uint64 { return maphash.Comparable(seed, state) },
		DescribeOperation: func(input, _ any) string { return label(input.(history.Op)) },
		DescribeState: func(state any) string {
			if state == history.Value(history.Absent{}) {
				return "absent"
			}
			return shown(state.(history.Value))
		},
		DescribeOperationMetadata: func(metadata any) string { return metadata.(string) },
	}
}

// goesOn reports whether the search may take another step.
func (m *meter) goesOn() bool {
	if m.stopped.Load() {
		return false
	}
	if m.left.Load() < 0 || m.ctx.Err() != nil {
		m.stopped.Store(true)
		return false
	}
	return true
}

// operations puts a history into Porcupine's terms. What is of unknown outcome returns at the time
// open, which must not be before anything else.
func operations(ops []history.Op, open time.Duration) []porcupine.Operation {
	lanes := make(map[int]int)
	for _, op := range ops {
		lanes[op.Process] = 0
	}
	for i, p := range slices.Sorted(maps.Keys(lanes)) {
		lanes[p] = i
	}
	converted := make([]porcupine.Operation, len(ops))
	for i, op := range ops {
		converted[i] = porcupine.Operation{
			ClientId: lanes[op.Process], Input: op, Call: int64(op.Invoke), Return: int64(min(op.Return, open)),
		}
	}
	return converted
}

// shrink returns the shortest beginning of the history that is not linearizable, as far as the budget
// allows. What had not ended by then is of unknown outcome. Its culprit, without which there would
// be a linearization, is the one that ends last.
func shrink(ctx context.Context, ops []history.Op, budget budget) []history.Op {
	last, found := firstBroken(ops, func(beginning []history.Op) bool {
		return ctx.Err() == nil && isBroken(ctx, relevant(beginning), budget)
	})
	if !found {
		return ops
	}
	return relevant(until(ops, last.Return))
}

// firstBroken is the first operation after whose end a history is broken, or else the last to end. The beginning of a
// linearizable history is linearizable, so a binary search finds it.
func firstBroken(ops []history.Op, broken func(beginning []history.Op) bool) (op *history.Op, found bool) {
	ends := slices.DeleteFunc(pointers(ops), func(op *history.Op) bool { return op.Return == history.Never })
	slices.SortStableFunc(ends, func(a, b *history.Op) int { return cmp.Compare(a.Return, b.Return) })
	at := sort.Search(len(ends), func(i int) bool { return broken(until(ops, ends[i].Return)) })
	return ends[min(at, len(ends)-1)], at < len(ends)
}

// until is the history as it stood at a time.
func until(ops []history.Op, end time.Duration) []history.Op {
	left := make([]history.Op, 0, len(ops))
	for _, op := range ops {
		if op.Invoke <= end {
			left = append(left, asOf(op, end))
		}
	}
	return left
}

// asOf is an operation as it stood at a time.
func asOf(op history.Op, end time.Duration) history.Op {
	if op.Return > end {
		op.Outcome, op.Out, op.Held, op.Return, op.Error = history.Info, nil, nil, history.Never, ""
	}
	return op
}

// fromNowhere finds the first operation that found a value which nobody had begun to write. That needs no search,
// however many outcomes are unknown. It is nil where there is none.
func fromNowhere(ops []history.Op) (first *conflict) {
	begun := map[history.Value]int{} // the earliest change to each value, by its place
	for i := range ops {
		_, value := changes(&ops[i])
		if value == nil || ops[i].F == history.Read || ops[i].Outcome == history.Fail {
			continue
		}
		if at, known := begun[value]; !known || ops[i].Invoke < ops[at].Invoke {
			begun[value] = i
		}
	}
	for i := range ops {
		op := &ops[i]
		value := history.Value(nil) // that it found
		switch old, _ := changes(op); {
		case isMismatch(*op):
			value = op.Held
		case op.Outcome == history.OK && op.F == history.Read:
			value = op.Out
		case op.Outcome == history.OK:
			value = old
		}
		if value == nil || value == (history.Absent{}) {
			continue
		}
		at, known := begun[value]
		if known && ops[at].Invoke <= op.Return || first != nil && first.at <= op.Return {
			continue
		}
		first = &conflict{op: op.Index, at: op.Return, ops: []int64{op.Index}, since: history.Never}
	}
	return first
}
