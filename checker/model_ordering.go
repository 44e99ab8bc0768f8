package checker

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"coup/history"
	"coup/internal/format"
)

// ranked is an operation with its position in the only order that explains its result. Operations of equal rank may
// occur in any order.
type ranked struct {
	rank int
	op   *history.Op
}

// A reversal is a pair of operations whose real-time order contradicts their ranks.
type reversal struct{ earlier, later *history.Op }

// reversals finds, for each operation, one that has a higher rank but completed before it was invoked. If there are
// none, the rank order is a linearization.
func reversals(all []ranked) (found []reversal) {
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(b.rank, a.rank) }) // highest rank first
	// first is the operation that completes first among those of higher rank.
	var first *history.Op
	own := make(map[int]*history.Op) // the same for each process
	for from := 0; from < len(all); {
		to := from
		for ; to < len(all) && all[to].rank == all[from].rank; to++ {
			if op := all[to].op; first != nil && first.Return < op.Invoke {
				found = append(found, reversal{first, op})
			} else if turn := own[op.Process]; turn != nil && turn.Before(op) {
				found = append(found, reversal{turn, op})
			}
		}
		for ; from < to; from++ {
			op := all[from].op
			if first == nil || op.Return < first.Return {
				first = op
			}
			if turn := own[op.Process]; turn == nil || op.Return < turn.Return || op.Return == turn.Return &&
				op.Index < turn.Index {
				own[op.Process] = op
			}
		}
	}
	slices.SortStableFunc(found, func(a, b reversal) int { return cmp.Compare(a.later.Return, b.later.Return) })
	return found
}

// A judgement collects the violations found for one object.
type judgement struct {
	key    string
	ops    []*history.Op
	model  string // specification for a cross-check by Porcupine; empty for none
	broken []accusation
	unsure string // why the object could not be checked
	clash  string // describes a disagreement with Porcupine
}

// copies returns copies of the operations, which the caller may modify.
func (j *judgement) copies() []history.Op {
	copies := make([]history.Op, len(j.ops))
	for i, op := range j.ops {
		copies[i] = *op
	}
	return copies
}

func pointers(ops []history.Op) []*history.Op {
	all := make([]*history.Op, len(ops))
	for i := range ops {
		all[i] = &ops[i]
	}
	return all
}

// An accusation is a violation and the time of the response that revealed it.
type accusation struct {
	at   time.Duration
	text string
}

func (j *judgement) accuse(op *history.Op, format string, arguments ...any) {
	j.broken = append(j.broken, accusation{op.Return, fmt.Sprintf(format, arguments...)})
}

// contradict reports two results that cannot both be correct. The violation has the time of the later one.
func (j *judgement) contradict(one, other *history.Op, format string, arguments ...any) {
	j.broken = append(j.broken, accusation{max(one.Return, other.Return), fmt.Sprintf(format, arguments...)})
}

// each checks every object of a history separately with judge. what is the plural noun for the objects in the summary.
//
// Objects with few operations are also checked by Porcupine against the model's specification. That catches violations
// that an incomplete algorithm misses, and bugs in the algorithm itself.
func each(ops []history.Op, what, model string, judge func(*judgement)) Finding {
	keys := byKey(ops)
	finding := Finding{}
	var broken []accusation
	good := len(keys)
	for _, key := range keys {
		j := judgement{key: key.key, model: model, ops: pointers(key.ops)}
		judge(&j)
		if spec, known := specifications[j.model]; known && len(j.ops) <= mostSearched {
			outcome, _ := spec.search(context.Background(), effective(j.copies()), budget{refereeTime, refereeMemory})
			j.referee(spec, outcome)
		}
		if len(j.broken) > 0 || j.unsure != "" || j.clash != "" {
			good--
		}
		if j.clash != "" {
			finding.Disputed = append(finding.Disputed, j.clash)
		}
		if j.unsure != "" {
			finding.Unknown = append(finding.Unknown, fmt.Sprintf("%s could not be checked: %s.", key.key, j.unsure))
		}
		broken = append(broken, j.broken...)
	}
	slices.SortStableFunc(broken, func(a, b accusation) int { return cmp.Compare(a.at, b.at) })
	for _, b := range broken {
		finding.accuse(b.at, "%s", b.text)
	}
	finding.Summary = fmt.Sprintf("%d of %d %s are as they should be, %s.", good, len(keys), what,
		format.Of(counted(ops), "operation"))
	return finding
}

// mostSearched is the maximum number of operations on an object that Porcupine cross-checks. Its states grow with the
// object.
const mostSearched = 200

// referee reconciles a judgement with the outcome of Porcupine's search.
func (j *judgement) referee(spec specification, outcome Outcome) {
	switch {
	case outcome == Linearizable && len(j.broken) > 0:
		j.clash = fmt.Sprintf(
			"The checkers disagree on %s. A search finds a valid linearization, but the other method reports: %s",
			j.key, j.broken[0].text)
		j.broken = nil
	case outcome == Linearizable:
		j.unsure = ""
	case outcome == NotLinearizable && len(j.broken) == 0:
		j.unsure = ""
		j.unordered(j.unexplained(spec))
	}
}

func (j *judgement) unordered(op *history.Op) {
	j.accuse(op, "%s %s at %s, which no ordering of the earlier operations explains.", subject(op), j.did(op), clock(op.Return))
}

// unexplained returns the first operation after which the history has no linearization.
func (j *judgement) unexplained(spec specification) *history.Op {
	op, _ := firstBroken(effective(j.copies()), func(beginning []history.Op) bool {
		outcome, _ := spec.search(context.Background(), effective(beginning), budget{refereeTime, refereeMemory})
		return outcome == NotLinearizable
	})
	return op
}

// did describes an operation's result, as the predicate of a sentence.
func (j *judgement) did(op *history.Op) string {
	switch {
	case op.F == history.Read:
		return fmt.Sprintf("read %s in %s", shown(op.Out), j.key)
	case op.F == history.Dequeue:
		return fmt.Sprintf("took %s from %s", shown(op.Out), j.key)
	case op.F == history.Txn:
		return fmt.Sprintf("had its transaction %s answered", shown(op.Out))
	case op.In == nil:
		return fmt.Sprintf("had its %s of %s acknowledged", op.F, j.key)
	}
	return fmt.Sprintf("had its %s of %s in %s acknowledged", op.F, shown(op.In), j.key)
}

// decide resolves the writes of type f with unknown outcome, to simplify the search. A write whose element was read
// took effect before the first such read completed. A write whose element was never read is dropped, since it makes no
// difference.
func (j *judgement) decide(f history.F) {
	found := make(map[history.Value]time.Duration)
	for _, op := range j.ops {
		if list, read := op.Out.(history.List); read && op.F == history.Read && op.Outcome == history.OK {
			for _, element := range list.Elements() {
				if at, known := found[element]; !known || op.Return < at {
					found[element] = op.Return
				}
			}
		}
	}
	var decided []*history.Op
	for _, op := range j.ops {
		if op.F == f && op.Outcome == history.Info {
			at, known := found[op.In]
			if !known || at < op.Invoke {
				continue
			}
			done := *op
			done.Return, done.Outcome = at, history.OK
			op = &done
		}
		decided = append(decided, op)
	}
	j.ops = decided
}

// writers holds, for each element, the operations that wrote it or may have, and one write of it that failed.
type writers struct {
	by     map[history.Value][]*history.Op
	failed map[history.Value]*history.Op
}

func (j *judgement) writers(f history.F) writers {
	w := writers{by: make(map[history.Value][]*history.Op), failed: make(map[history.Value]*history.Op)}
	for _, op := range j.ops {
		switch {
		case op.F != f:
		case op.Outcome == history.Fail:
			w.failed[op.In] = op
		default:
			w.by[op.In] = append(w.by[op.In], op)
		}
	}
	return w
}

// alone reports whether each element has at most one writer.
func (w writers) alone() bool {
	for _, same := range w.by {
		if len(same) > 1 {
			return false
		}
	}
	return true
}

// invented reports an operation that found an element that was never successfully written.
func (j *judgement) invented(op *history.Op, element history.Value, w writers) {
	why := "nobody ever wrote it"
	if change := w.failed[element]; change != nil {
		why = fmt.Sprintf("process %d's %s of it had failed", change.Process, change.F)
	}
	j.accuse(op, "%s found %s in %s at %s, although %s.", subject(op), shown(element), j.key, clock(op.Return), why)
}

// reversed reports the operations whose ranks contradict their real-time order.
func (j *judgement) reversed(order []ranked) {
	for _, r := range reversals(order) {
		reads := [2]bool{r.earlier.F == history.Read, r.later.F == history.Read}
		switch reads {
		case [2]bool{true, true}:
			j.accuse(r.later, "%s read %s at %s and found less than process %d had read by %s.",
				subject(r.later), j.key, clock(r.later.Return), r.earlier.Process, clock(r.earlier.Return))
		case [2]bool{true, false}:
			j.accuse(r.earlier, "%s found %s in %s at %s, before its %s began.",
				subject(r.earlier), shown(r.later.In), j.key, clock(r.earlier.Return), r.later.F)
		case [2]bool{false, true}:
			j.accuse(r.later, "%s read %s at %s without %s, although process %d's %s of it had been acknowledged%s at %s.",
				subject(r.later), j.key, clock(r.later.Return), shown(r.earlier.In), r.earlier.Process, r.earlier.F,
				through(" by", *r.earlier), clock(r.earlier.Return))
		default:
			j.accuse(r.later, "%s in %s comes before %s, whose %s had been acknowledged at %s, before the other began.",
				shown(r.later.In), j.key, shown(r.earlier.In), r.earlier.F, clock(r.earlier.Return))
		}
	}
}

func subject(op *history.Op) string {
	return fmt.Sprintf("Process %d%s", op.Process, through(" through", *op))
}

// An event is the invocation or the completion of an operation.
type event struct {
	op     *history.Op
	begins bool
}

// events yields the invocations and completions in time order, each with its operation's index in ops. At equal times,
// invocations come first. Invocations after the last completion are irrelevant and are omitted.
func events(ops []*history.Op) iter.Seq2[int, event] {
	begins, ends := make([]int32, len(ops)), make([]int32, 0, len(ops))
	for i, op := range ops {
		if begins[i] = int32(i); op.Return != history.Never {
			ends = append(ends, int32(i))
		}
	}
	slices.SortFunc(begins, func(a, b int32) int {
		return cmp.Or(cmp.Compare(ops[a].Invoke, ops[b].Invoke), cmp.Compare(ops[a].Index, ops[b].Index), cmp.Compare(a, b))
	})
	slices.SortFunc(ends, func(a, b int32) int {
		return cmp.Or(cmp.Compare(ops[a].Return, ops[b].Return), cmp.Compare(a, b))
	})
	return func(yield func(int, event) bool) {
		next := 0
		for _, end := range ends {
			for ; next < len(begins) && ops[begins[next]].Invoke <= ops[end].Return; next++ {
				if !yield(int(begins[next]), event{ops[begins[next]], true}) {
					return
				}
			}
			if !yield(int(end), event{ops[end], false}) {
				return
			}
		}
	}
}
