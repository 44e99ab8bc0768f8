package model

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
)

// An objectCheck collects the violations found for one object.
type objectCheck struct {
	key          string
	ops          []*history.Op
	model        string // specification for a cross-check by Porcupine; empty for none
	violations   []violation
	undecided    string // why the object could not be checked
	unread       bool   // it is undecided only because its contents were not read
	disagreement string // describes a disagreement with Porcupine
}

// copies returns copies of the operations, which the caller may modify.
func (j *objectCheck) copies() []history.Op {
	copies := make([]history.Op, len(j.ops))
	for i, op := range j.ops {
		copies[i] = *op
	}
	return copies
}

// A violation is an anomaly and the sentence that describes it.
type violation struct {
	record.Anomaly
	text string
}

// addViolation reports the result of an operation. since is the time of the observation that it contradicts, or 0. The
// caller may add to the result.
func (j *objectCheck) addViolation(kind record.AnomalyKind, op *history.Op, since time.Duration, format string,
	arguments ...any) *record.Anomaly {
	j.violations = append(j.violations, violation{record.Anomaly{Kind: kind, Nodes: []string{op.Node}, Key: j.key,
		Since: max(0, min(since, op.Return)), At: op.Return}, fmt.Sprintf(format, arguments...)})
	return &j.violations[len(j.violations)-1].Anomaly
}

// addContradiction reports two results that cannot both be correct. The violation has the time of the later one.
func (j *objectCheck) addContradiction(kind record.AnomalyKind, one, other *history.Op, format string,
	arguments ...any) {
	j.addViolation(kind, one, other.Return, format, arguments...).At = max(one.Return, other.Return)
}

// each checks every object of a history separately with judge. what is the plural noun for the objects in the summary.
//
// Objects with few operations are also checked by Porcupine against the model's specification. That catches violations
// that an incomplete algorithm misses, and bugs in the algorithm itself.
func each(ops []history.Op, what, model string, algorithm func(*objectCheck)) record.Finding {
	keys := hist.ByKey(ops)
	finding := record.Finding{}
	var violations []violation
	good := len(keys)
	for _, key := range keys {
		j := objectCheck{key: key.Key, model: model, ops: hist.Pointers(key.Ops)}
		algorithm(&j)
		if spec, known := specifications[j.model]; known && len(j.ops) <= maxSearched {
			outcome, _ := spec.Search(context.Background(), effective(j.copies()), register.CrossCheckBudget())
			j.crossCheck(spec, outcome)
		}
		if len(j.violations) > 0 || j.undecided != "" || j.disagreement != "" {
			good--
		}
		if j.disagreement != "" {
			finding.Disputed = append(finding.Disputed, j.disagreement)
		}
		if j.undecided != "" {
			text := fmt.Sprintf("%s could not be checked: %s.", key.Key, j.undecided)
			if j.unread {
				finding.Unknown = append(finding.Unknown, text)
			} else {
				record.AddDoubt(&finding, doubt.Undecided, text)
			}
		}
		violations = append(violations, j.violations...)
	}
	slices.SortStableFunc(violations, func(a, b violation) int { return cmp.Compare(a.At, b.At) })
	for _, b := range violations {
		finding.Add(b.Anomaly, "%s", b.text)
	}
	finding.Summary = fmt.Sprintf("%d of %d %s are consistent, %s.", good, len(keys), what,
		format.Of(hist.CountReal(ops), "operation"))
	return finding
}

// maxSearched is the maximum number of operations on an object that Porcupine cross-checks. Its states grow with the
// object.
const maxSearched = 200

// crossCheck reconciles a judgement with the outcome of Porcupine's search.
func (j *objectCheck) crossCheck(spec register.Specification, outcome register.Outcome) {
	switch {
	case outcome == register.Linearizable && len(j.violations) > 0:
		j.disagreement = fmt.Sprintf(
			"The checkers disagree on %s. A search finds a valid linearization, but the other method reports: %s",
			j.key, j.violations[0].text)
		j.violations = nil
	case outcome == register.Linearizable:
		j.undecided = ""
	case outcome == register.NotLinearizable && len(j.violations) == 0:
		j.undecided = ""
		j.reportUnexplained(j.unexplained(spec))
	}
}

func (j *objectCheck) reportUnexplained(op *history.Op) {
	j.addViolation(record.AnomalyNotLinearizable, op, 0,
		"%s %s at %s, which no ordering of the earlier operations explains.", subject(op), j.did(op),
		hist.Time(op.Return))
}

// unexplained returns the first operation after which the history has no linearization.
func (j *objectCheck) unexplained(spec register.Specification) *history.Op {
	op, _ := register.FirstViolation(effective(j.copies()), func(beginning []history.Op) bool {
		outcome, _ := spec.Search(context.Background(), effective(beginning), register.CrossCheckBudget())
		return outcome == register.NotLinearizable
	})
	return op
}

// did describes an operation's result, as the predicate of a sentence.
func (j *objectCheck) did(op *history.Op) string {
	switch {
	case op.F == history.Read:
		return fmt.Sprintf("read %s in %s", hist.Value(op.Out), j.key)
	case op.F == history.Dequeue:
		return fmt.Sprintf("dequeued %s from %s", hist.Value(op.Out), j.key)
	case op.F == history.Txn:
		return fmt.Sprintf("committed the transaction %s", hist.Value(op.Out))
	case op.In == nil:
		return fmt.Sprintf("had its %s of %s acknowledged", op.F, j.key)
	}
	return fmt.Sprintf("had its %s of %s in %s acknowledged", op.F, hist.Value(op.In), j.key)
}

// decide resolves the writes of type f with unknown outcome, to simplify the search. A write whose element was read
// took effect before the first such read completed. A write whose element was never read is dropped, since it makes no
// difference.
func (j *objectCheck) decide(f history.F) {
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

func (j *objectCheck) writers(f history.F) writers {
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

// unique reports whether each element has at most one writer.
func (w writers) unique() bool {
	for _, same := range w.by {
		if len(same) > 1 {
			return false
		}
	}
	return true
}

// reportFabricated reports an operation that found an element that was never successfully written.
func (j *objectCheck) reportFabricated(op *history.Op, element history.Value, w writers) {
	kind, why, message := record.AnomalyUnwrittenValue, "no client ever wrote it", ""
	if change := w.failed[element]; change != nil {
		kind, why = record.AnomalyFailedWrite, fmt.Sprintf("process %d's %s of it had failed", change.Process, change.F)
		message = change.Error
	}
	j.addViolation(kind, op, 0, "%s found %s in %s at %s, although %s.", subject(op), hist.Value(element), j.key,
		hist.Time(op.Return), why).Message = message
}

// reversed reports the operations whose ranks contradict their real-time order.
func (j *objectCheck) reversed(order []hist.Ranked) {
	for _, r := range hist.Reversals(order) {
		reads := [2]bool{r.Earlier.F == history.Read, r.Later.F == history.Read}
		switch reads {
		case [2]bool{true, true}:
			j.addViolation(record.AnomalyMissedWrite, r.Later, r.Earlier.Return,
				"%s read %s at %s and found fewer elements than process %d had read by %s.", subject(r.Later), j.key,
				hist.Time(r.Later.Return), r.Earlier.Process, hist.Time(r.Earlier.Return))
		case [2]bool{true, false}:
			j.addViolation(record.AnomalyUnwrittenValue, r.Earlier, 0, "%s found %s in %s at %s, before its %s began.",
				subject(r.Earlier), hist.Value(r.Later.In), j.key, hist.Time(r.Earlier.Return), r.Later.F)
		case [2]bool{false, true}:
			a := j.addViolation(record.AnomalyMissedWrite, r.Later, r.Earlier.Return,
				"%s read %s at %s without %s, although process %d's %s of it had been acknowledged%s at %s.",
				subject(r.Later), j.key, hist.Time(r.Later.Return), hist.Value(r.Earlier.In), r.Earlier.Process,
				r.Earlier.F, hist.Via(" by", *r.Earlier), hist.Time(r.Earlier.Return))
			a.Nodes = append(a.Nodes, r.Earlier.Node)
		default:
			j.reportOrder(r.Earlier, r.Later)
		}
	}
}

// reportOrder reports two writes whose elements took effect in the wrong order, and names the read that shows it.
func (j *objectCheck) reportOrder(earlier, later *history.Op) {
	const kind = record.AnomalyReorderedWrites
	// the others are only counted, and finding the read takes a pass over all reads
	if len(j.violations) < record.MaxReasons {
		for _, r := range j.listings() {
			first, second := slices.Index(r.held, earlier.In), slices.Index(r.held, later.In)
			if second < 0 || first >= 0 && (first < second || later.F == history.Add) {
				continue
			}
			how := "before"
			if first < 0 {
				how = "but not"
			}
			j.addViolation(kind, r.op, earlier.Return,
				"%s read %s in %s at %s %s %s, whose %s had been acknowledged at %s, before the other began.",
				subject(r.op), hist.Value(later.In), j.key, hist.Time(r.op.Return), how, hist.Value(earlier.In),
				earlier.F, hist.Time(earlier.Return))
			return
		}
	}
	// With equal elements, no single read may show it.
	j.addViolation(kind, later, earlier.Return,
		"The reads of %s put %s before %s, whose %s had been acknowledged at %s, before the other began.", j.key,
		hist.Value(later.In), hist.Value(earlier.In), earlier.F, hist.Time(earlier.Return)).Nodes = nil
}

func subject(op *history.Op) string {
	return fmt.Sprintf("Process %d%s", op.Process, hist.Via(" through", *op))
}

// withProcessOrder runs an algorithm that considers only times. If process order matters, it runs it twice: on the
// times, which can prove a violation, and on the recorded order, which can prove linearizability. If neither does, a
// search must decide.
func (j *objectCheck) withProcessOrder(algorithm func(*objectCheck)) {
	algorithm(j)
	if len(j.violations) > 0 || j.undecided != "" {
		return
	}
	ops := j.copies()
	if hist.Predecessors(ops) == nil {
		return
	}
	lined := objectCheck{key: j.key, ops: hist.Pointers(hist.WithDistinctTimes(ops))}
	if algorithm(&lined); len(lined.violations) > 0 || lined.undecided != "" {
		j.undecided = hist.UnknownOrder
	}
}

// confirm withdraws violations that depend on process order and do not follow from times alone. A search must then
// decide.
func (j *objectCheck) confirm(algorithm func(*objectCheck)) {
	ops := j.copies()
	if len(j.violations) == 0 || hist.Predecessors(ops) == nil {
		return
	}
	for i := range ops {
		ops[i].Process = i
	}
	timed := objectCheck{key: j.key, ops: hist.Pointers(ops)}
	if algorithm(&timed); len(timed.violations) == 0 {
		j.violations, j.undecided = nil, hist.UnknownOrder
	}
}
