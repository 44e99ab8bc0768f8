package register

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"coup/checker/internal/hist"
	"coup/checker/record"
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
	// PorcupineOps is how many of Ops are on those keys.
	PorcupineOps int `json:"porcupine_ops,omitempty"`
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

	searched bool               // Porcupine decided the key
	proving  []record.Operation // the counterexample, if it is short
	anomaly  record.Anomaly     // the facts behind Explanation
	conflict *conflict          // nil if a search must find the counterexample
	omitted  []record.Reason    // the violation of a key that has no Explanation; empty if it was not described
}

// Linearizability checks each register separately, which is equivalent to checking all of them together (Herlihy and
// Wing, Locality).
func Linearizability(ctx context.Context, evidence record.Evidence, options Options) LinearizabilityResult {
	options = options.withDefaults()
	ctx, cancel := context.WithTimeout(ctx, options.Timeout)
	defer cancel()
	keys := record.Keys(evidence)
	if options.Initial != nil {
		keys = slices.Clone(keys)
		for i, key := range keys {
			first := hist.InitialWrite(history.Write, key.Key, options.Initial)
			keys[i].Ops = append([]*history.Op{&first}, key.Ops...)
		}
	}
	results := checkKeys(ctx, keys, options)
	total := LinearizabilityResult{Keys: len(keys), Suspect: []KeyResult{}}
	explained := 0
	for i, r := range results {
		total.Ops += r.Ops
		if r.searched {
			total.Porcupine++
			total.PorcupineOps += r.Ops
		}
		if r.Outcome == Linearizable {
			total.OK++
			continue
		}
		if r.Outcome == NotLinearizable && explained < maxExplained {
			explained++
			found := prove(ctx, keys[i].Copy(), r.conflict, options.budget())
			r.explain(found, evidence)
			r.Page = visualize(ctx, r.Key, found.ops, evidence, options)
		}
		total.Suspect = append(total.Suspect, r)
	}
	if evidence.Timeline.Load > 0 { // a history by itself has no known failures that could hide another one
		describeOmitted(ctx, total.Suspect, keys, evidence, options)
	}
	return total
}

// describeOmitted describes the violations beyond those that the report explains, for at most maxProofTime.
func describeOmitted(ctx context.Context, suspects []KeyResult, keys []hist.KeyIndex, evidence record.Evidence,
	options Options) {
	ctx, cancel := context.WithTimeout(ctx, maxProofTime)
	defer cancel()
	for i, r := range suspects {
		if r.Outcome != NotLinearizable || len(r.Explanation) > 0 {
			continue
		}
		keys = keys[slices.IndexFunc(keys, func(k hist.KeyIndex) bool { return k.Key == r.Key }):] // both are in one order
		found := prove(ctx, keys[0].Copy(), r.conflict, options.budget())
		if ctx.Err() != nil { // an unfinished proof may blame the wrong operation
			return
		}
		if r.explain(found, evidence); len(r.Explanation) > 0 {
			suspects[i].omitted = []record.Reason{r.reason()}
		}
	}
}

// reason returns the violation of a key that has an explanation.
func (r KeyResult) reason() record.Reason {
	reason := r.anomaly.Reason(record.Violation, "%s is not linearizable. %s", r.Key, r.Explanation[0])
	reason.Details, reason.Proof, reason.At = r.Explanation[1:], r.proving, r.At
	return reason
}

func (r *KeyResult) explain(p proof, evidence record.Evidence) {
	r.Explanation, r.proving, r.anomaly = p.explain(evidence)
	r.At, r.Proof = r.anomaly.At, len(p.ops)
}

// checkKeys checks the keys concurrently, with options.Workers goroutines.
func checkKeys(ctx context.Context, keys []hist.KeyIndex, options Options) []KeyResult {
	results := make([]KeyResult, len(keys))
	var workers errgroup.Group
	workers.SetLimit(options.Workers)
	buffers := sync.Pool{New: func() any { return new([]history.Op) }}
	for i, key := range keys {
		workers.Go(func() error {
			ops := buffers.Get().(*[]history.Op)
			defer buffers.Put(ops)
			*ops = key.AppendTo((*ops)[:0])
			results[i] = checkKey(ctx, hist.KeyOps{Key: key.Key, Ops: *ops}, options)
			return nil
		})
	}
	_ = workers.Wait() // the workers never return an error
	return results
}

// maxExplained is how many non-linearizable keys the report explains and visualizes.
const maxExplained = 10

func checkKey(ctx context.Context, key hist.KeyOps, options Options) KeyResult {
	if options.SkipCrossCheck && !options.Search {
		if outcome, _ := decide(ctx, key.Ops, options.KeyTimeout); outcome == Linearizable {
			return KeyResult{Key: key.Key, Outcome: outcome, Ops: hist.CountReal(key.Ops)}
		}
	}
	ops := relevant(key.Ops)
	result := KeyResult{Key: key.Key, Ops: hist.CountReal(ops)}
	for _, op := range ops {
		if op.Outcome == history.Info {
			result.Open++
		}
	}
	if !options.Search {
		if result.Outcome, result.conflict = decide(ctx, key.Ops, options.KeyTimeout); result.Outcome != Unknown {
			result.Contested = result.Outcome == NotLinearizable && result.conflict == nil && orderedByRevision(ops)
			result.crossCheck(ctx, ops)
			return result
		}
	}
	result.Outcome, result.Reason = search(ctx, ops, options.budget())
	result.searched = result.Outcome != Unknown
	switch {
	case result.Outcome == Unknown && orderedByRevision(ops):
		result.Outcome, result.Reason = Linearizable, ""
	case result.Outcome == NotLinearizable:
		result.Contested = orderedByRevision(ops)
	}
	return result
}

// decide checks a register without Porcupine: first with blocks, and then, if necessary, by tracking all of its states.
// The conflict is nil if a violation was found only by the latter.
func decide(ctx context.Context, ops []history.Op, most time.Duration) (Outcome, *conflict) {
	b := checkBlocks(ops)
	if b.undecided != "" {
		b.broken = findUnwrittenValue(ops)
	}
	switch {
	case b.broken != nil:
		return NotLinearizable, b.broken
	case b.undecided == "":
		return Linearizable, nil
	}
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	return follow(ctx, ops), nil
}

// The budget for Porcupine's cross-check of another algorithm. It is enough for the keys of an ordinary run.
const (
	maxCrossChecked  = 2000 // operations
	crossCheckTime   = time.Second
	crossCheckMemory = 16 << 20
)

// crossCheck cross-checks the result with Porcupine, if that is cheap.
func (r *KeyResult) crossCheck(ctx context.Context, ops []history.Op) {
	if len(ops) > maxCrossChecked {
		return
	}
	outcome, _ := search(ctx, ops, CrossCheckBudget())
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
	failedCAS := slices.ContainsFunc(ops, func(op history.Op) bool { return hist.IsMismatch(op) && op.Held == nil })
	seen := known(ops)
	left := make([]history.Op, 0, len(ops))
	for _, op := range ops {
		_, written := hist.Arguments(&op)
		lost := op.Outcome == history.Info && op.F != history.Read
		if op.Outcome == history.OK || hist.IsMismatch(op) || lost && (failedCAS || seen[written]) {
			left = append(left, op)
		}
	}
	return left
}

// known returns the values that operations observed or expected.
func known(ops []history.Op) map[history.Value]bool {
	seen := make(map[history.Value]bool)
	for i := range ops {
		old, _ := hist.Arguments(&ops[i])
		seen[old], seen[hist.OrAbsent(ops[i].Out)], seen[ops[i].Held] = true, true, true
	}
	return seen
}

// shrink returns the shortest prefix of the history that is not linearizable, as far as the budget allows. Operations
// still in flight at its end get an unknown outcome. The last operation to complete is the culprit: without it, the
// prefix would be linearizable.
func shrink(ctx context.Context, ops []history.Op, budget budget) []history.Op {
	last, found := FirstViolation(ops, func(beginning []history.Op) bool {
		return ctx.Err() == nil && isBroken(ctx, relevant(beginning), budget)
	})
	if !found {
		return ops
	}
	return relevant(until(ops, last.Return))
}

// FirstViolation returns the first operation whose completion makes the history non-linearizable. If there is none, it
// returns the last operation to complete, and false. Every prefix of a linearizable history is linearizable, so a
// binary search works.
func FirstViolation(ops []history.Op, broken func(beginning []history.Op) bool) (op *history.Op, found bool) {
	ends := slices.DeleteFunc(hist.Pointers(ops), func(op *history.Op) bool { return op.Return == history.Never })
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

// findUnwrittenValue finds the first operation that observed a value before any write of it was invoked, or returns
// nil. This needs no search, regardless of the number of unknown outcomes.
func findUnwrittenValue(ops []history.Op) (first *conflict) {
	begun := map[history.Value]int{} // index in ops of the earliest write of each value
	failed := map[history.Value][]*history.Op{}
	for i := range ops {
		_, value := hist.Arguments(&ops[i])
		if ops[i].Outcome == history.Fail {
			failed[value] = append(failed[value], &ops[i])
		}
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
		switch old, _ := hist.Arguments(op); {
		case hist.IsMismatch(*op):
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
		for _, write := range failed[value] { // while it was in flight, it explained the value
			if write.Invoke <= op.Return && write.Return > first.at {
				first.op, first.at, first.ops = write.Index, write.Return, append(first.ops, write.Index)
			}
		}
	}
	return first
}

// Conclude returns the summary of a result, and the reasons why it does not pass.
func Conclude(result LinearizabilityResult) (summary string, reasons []record.Reason) {
	var unknown, unexplained []string
	var omitted []record.Reason
	for _, key := range result.Suspect {
		switch {
		case key.Outcome == Unknown:
			unknown = append(unknown, fmt.Sprintf("Whether %s is linearizable is unknown: %s.", key.Key, key.Reason))
		case key.Contested:
		case len(key.Explanation) > 0:
			reasons = append(reasons, key.reason())
		default:
			unexplained, omitted = append(unexplained, key.Key), append(omitted, key.omitted...)
		}
	}
	more := &record.Anomaly{Kind: record.AnomalyMore, Count: len(unexplained)}
	switch names := hist.List(unexplained, record.MaxReasons); len(unexplained) {
	case 0:
	case 1:
		reasons = append(reasons, record.Reason{Verdict: record.Violation, Anomaly: more, Omitted: omitted,
			Text: fmt.Sprintf("%s is not linearizable either.", names)})
	default:
		reasons = append(reasons, record.Reason{Verdict: record.Violation, Anomaly: more, Omitted: omitted,
			Text: fmt.Sprintf("Further keys that are not linearizable (%d): %s.", len(unexplained), names)})
	}
	reasons = append(reasons, record.Reasons(record.Inconclusive, unknown)...)
	summary = fmt.Sprintf("%d of %d keys are linearizable, %d operations.", result.OK, result.Keys, result.Ops)
	return summary, reasons
}
