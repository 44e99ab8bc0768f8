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

// An Outcome is the result of checking one key.
type Outcome string

// The outcomes.
const (
	Linearizable    Outcome = "ok"
	NotLinearizable Outcome = "violation"
	Unknown         Outcome = "unknown" // the search exceeded its budget
)

// A LinearizabilityResult is the result of checking all keys.
type LinearizabilityResult struct {
	Keys    int         `json:"keys"`
	Ops     int         `json:"ops"` // number of operations relevant to the check
	OK      int         `json:"ok"`  // number of linearizable keys
	Suspect []KeyResult `json:"suspect"`
	// Porcupine is the number of keys that Porcupine decided, alone or as a cross-check.
	Porcupine int `json:"porcupine,omitempty"`
}

// A KeyResult describes a key that was not proven linearizable.
type KeyResult struct {
	Key     string  `json:"key"`
	Outcome Outcome `json:"outcome"`
	Reason  string  `json:"reason,omitempty"` // why the outcome is Unknown
	Ops     int     `json:"ops"`
	Open    int     `json:"open"` // how many of Ops have an unknown outcome
	// Explanation describes a violation in plain language, one line per element. Only the first few non-linearizable
	// keys get an explanation and a Page.
	Explanation []string `json:"explanation,omitempty"`
	// At is the time of the response that no order explains, or 0 if there is no explanation.
	At time.Duration `json:"at_ns,omitempty"`
	// Proof is the number of operations in the counterexample, which are listed at the end of the explanation.
	Proof int    `json:"proof,omitempty"`
	Page  string `json:"page,omitempty"` // file name of the visualization, in Options.Pages
	// Contested is true if two algorithms disagree, which means that one of them has a bug. Disagreement describes
	// their results.
	Contested    bool   `json:"contested,omitempty"`
	Disagreement string `json:"disagreement,omitempty"`

	searched bool        // Porcupine decided the key
	proving  []Operation // the counterexample, if it is short
	conflict *conflict   // nil if a search must find the counterexample
}

// Linearizability checks each register separately, which is equivalent to checking all of them together (Herlihy and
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

// checkKeys checks the keys concurrently, with options.Workers goroutines.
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
	_ = workers.Wait() // the workers never return an error
	return results
}

// mostExplained is how many non-linearizable keys are explained and visualized. If there are more, they probably have
// the same cause.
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

// decide checks a register without Porcupine: first with blocks, and then, if necessary, by tracking all of its states.
// The conflict is nil if a violation was found only by the latter.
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

// The budget for Porcupine's cross-check of another algorithm. It is enough for the keys of an ordinary run.
const (
	mostRefereed  = 2000 // operations
	refereeTime   = time.Second
	refereeMemory = 16 << 20
)

// referee cross-checks the result with Porcupine, if that is cheap.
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

// isBroken reports whether a part of a history is provably not linearizable.
func isBroken(ctx context.Context, ops []history.Op, budget budget) bool {
	outcome, _ := decide(ctx, ops, budget.time)
	if outcome == Unknown {
		outcome, _ = search(ctx, ops, budget)
	}
	return outcome == NotLinearizable
}

// relevant drops the operations that cannot affect the result:
//
//   - reads that did not succeed;
//   - failed operations, except a cas mismatch, which shows what the register did not hold;
//   - writes of unknown outcome whose value was never observed, provided that every mismatch reports the value found.
//     Such a write can be removed from any linearization, because nothing observes the register between it and the
//     next write.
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

// known returns the values that operations observed or expected.
func known(ops []history.Op) map[history.Value]bool {
	seen := make(map[history.Value]bool)
	for i := range ops {
		old, _ := changes(&ops[i])
		seen[old], seen[found(ops[i].Out)], seen[ops[i].Held] = true, true, true
	}
	return seen
}

// A budget limits the cost of a search.
type budget struct {
	time   time.Duration
	memory int64 // bytes
}

func (o Options) budget() budget {
	return budget{time: o.KeyTimeout, memory: o.MaxMemory / int64(o.Workers)}
}

// entryCost is the size in bytes of an entry in Porcupine's cache, excluding its set of operations: slice headers, the
// boxed state and a share of the map.
const entryCost = 192

// search looks for a linearization of operations on one register.
func search(ctx context.Context, ops []history.Op, budget budget) (Outcome, string) {
	return specifications[Register].search(ctx, ops, budget)
}

// search uses Porcupine to look for a linearization of the operations on one object. If the outcome is Unknown, it also
// returns the reason.
func (s specification) search(ctx context.Context, ops []history.Op, budget budget) (Outcome, string) {
	meter := newMeter(ctx, budget.memory, len(ops))
	result := porcupine.CheckOperationsTimeout(inTurn(meter.model(s), ops), operations(ops, history.Never), budget.time)
	switch {
	case result == porcupine.Ok:
		return Linearizable, ""
	case meter.stopped.Load() && ctx.Err() != nil:
		return Unknown, "the time limit for checking all keys was reached"
	case meter.stopped.Load():
		return Unknown, fmt.Sprintf("%d MiB were not enough to search %d operations", budget.memory>>20, len(ops))
	case result == porcupine.Illegal:
		return NotLinearizable, ""
	}
	return Unknown, fmt.Sprintf("%v were not enough to search %d operations", budget.time, len(ops))
}

// A meter stops a search that exceeds its budget. Porcupine caches at most one entry for each step that the model
// allows, so counting those steps bounds its memory. Once stopped, the model rejects every step, so the search unwinds
// within a few steps per operation, and its result is meaningless.
//
// The fields are atomic because a search that timed out may keep running briefly after Porcupine has returned.
type meter struct {
	ctx     context.Context
	left    atomic.Int64 // bytes
	cost    int64        // bytes per entry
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

// operations converts a history to Porcupine's format. Operations of unknown outcome return at the time open, which
// must not be earlier than any other time.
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

// shrink returns the shortest prefix of the history that is not linearizable, as far as the budget allows. Operations
// still in flight at its end get an unknown outcome. The last operation to complete is the culprit: without it, the
// prefix would be linearizable.
func shrink(ctx context.Context, ops []history.Op, budget budget) []history.Op {
	last, found := firstBroken(ops, func(beginning []history.Op) bool {
		return ctx.Err() == nil && isBroken(ctx, relevant(beginning), budget)
	})
	if !found {
		return ops
	}
	return relevant(until(ops, last.Return))
}

// firstBroken returns the first operation whose completion makes the history non-linearizable. If there is none, it
// returns the last operation to complete, and false. Every prefix of a linearizable history is linearizable, so a
// binary search works.
func firstBroken(ops []history.Op, broken func(beginning []history.Op) bool) (op *history.Op, found bool) {
	ends := slices.DeleteFunc(pointers(ops), func(op *history.Op) bool { return op.Return == history.Never })
	slices.SortStableFunc(ends, func(a, b *history.Op) int { return cmp.Compare(a.Return, b.Return) })
	at := sort.Search(len(ends), func(i int) bool { return broken(until(ops, ends[i].Return)) })
	return ends[min(at, len(ends)-1)], at < len(ends)
}

// until returns the prefix of the history up to a time.
func until(ops []history.Op, end time.Duration) []history.Op {
	left := make([]history.Op, 0, len(ops))
	for _, op := range ops {
		if op.Invoke <= end {
			left = append(left, asOf(op, end))
		}
	}
	return left
}

// asOf returns an operation as it was known at a time. If it had not completed, its outcome is unknown.
func asOf(op history.Op, end time.Duration) history.Op {
	if op.Return > end {
		op.Outcome, op.Out, op.Held, op.Return, op.Error = history.Info, nil, nil, history.Never, ""
	}
	return op
}

// fromNowhere finds the first operation that observed a value before any write of it was invoked, or returns nil. This
// needs no search, regardless of the number of unknown outcomes.
func fromNowhere(ops []history.Op) (first *conflict) {
	begun := map[history.Value]int{} // index in ops of the earliest write of each value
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
		value := history.Value(nil) // the value that it observed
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
