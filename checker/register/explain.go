package register

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// maxShown is the maximum number of operations that an explanation lists.
const maxShown = 100

// maxInProof is the maximum length of a counterexample that is drawn. A longer one is only listed.
const maxInProof = 20

// explain describes a violation in plain language: what the last operation contradicts, what it could legally have
// returned, who the leader was, and the operations of the counterexample. proving holds those operations in structured
// form, and a the facts.
func (p proof) explain(evidence record.Evidence) (lines []string, proving []record.Operation, a record.Anomaly) {
	shown := slices.Clone(p.ops)
	slices.SortStableFunc(shown, func(a, b history.Op) int {
		return cmp.Or(cmp.Compare(a.Return, b.Return), cmp.Compare(a.Invoke, b.Invoke))
	})
	ended := slices.DeleteFunc(slices.Clone(shown), func(op history.Op) bool { return op.Return == history.Never })
	if len(ended) == 0 {
		return nil, nil, a
	}
	culprit := ended[len(ended)-1]
	addLine := func(format string, arguments ...any) { lines = append(lines, fmt.Sprintf(format, arguments...)) }
	a = record.Anomaly{Kind: record.AnomalyMissedWrite, Nodes: []string{culprit.Node}, Key: culprit.Key,
		At: culprit.Return}
	addLine("%s", contradiction(observerOf(culprit, ended, p.ops), p.ops, &a))
	if len(p.could) > 0 {
		addLine("It could have read %s.", p.alternatives())
	}
	if leaders := leadersAt(evidence.Observations, culprit.Return); leaders != "" {
		addLine("At that time %s.", leaders)
	}
	switch key, when := culprit.Key, hist.Time(culprit.Return); {
	case len(shown) > maxShown:
		addLine("It contradicts some of the %d operations before it. The search for a smaller counterexample timed out.",
			len(shown)-1)
		return lines, nil, a
	case len(shown) == 1:
		addLine("One operation on %s, at %s, is impossible by itself:", key, when)
	case p.whole <= 1:
		addLine("These %d operations on %s contradict each other:", len(shown), key)
	case p.whole == 2:
		addLine("The first operation on %s is linearizable. The next, at %s, contradicts it. These %d operations show the contradiction:", key, when,
			len(shown))
	default:
		addLine("The first %d operations on %s are linearizable. The next, at %s, contradicts them. These %d operations show the contradiction:",
			p.whole-1, key, when, len(shown))
	}
	for _, op := range shown {
		addLine("  %s.", hist.Describe(op))
		one := record.Operation{Text: hist.Action(op), From: op.Invoke}
		if op.Outcome != history.Info {
			one.To = op.Return
		}
		proving = append(proving, one)
	}
	if len(proving) > maxInProof {
		proving = nil
	}
	return lines, proving, a
}

// observerOf returns the operation that saw the effect of last before last was reported as failed, or else last.
func observerOf(last history.Op, ended, all []history.Op) history.Op {
	if last.Outcome != history.Fail {
		return last
	}
	_, value := hist.Arguments(&last)
	_, other := writing(value, all)
	i := slices.IndexFunc(ended, func(op history.Op) bool { return value != nil && before(op) == value })
	if other != nil || i < 0 {
		return last
	}
	return ended[i]
}

// alternatives formats the values that the read could legally have returned.
func (p proof) alternatives() string {
	var could []string
	for _, value := range p.could {
		could = append(could, hist.Value(value))
	}
	return strings.Join(could, " or ")
}

// leadersAt describes which nodes reported being the leader at a time.
func leadersAt(observations []record.Observation, at time.Duration) string {
	var leaders []string
	for _, s := range record.LeaderSpans(observations) {
		if s.Leads > 0 && s.From <= at && at < s.To {
			leaders = append(leaders, fmt.Sprintf("%s led term %d", s.Node, s.Leads))
		}
	}
	return strings.Join(leaders, ", and ")
}

// contradiction returns a sentence about the culprit and the most direct evidence against it. Values need not be
// unique: the sentence is true whichever write of a value was observed. It adds that evidence to a.
func contradiction(culprit history.Op, ops []history.Op, a *record.Anomaly) string {
	opening := fmt.Sprintf("%s%s at %s", describeResult(culprit), hist.Via(" from", culprit), hist.Time(culprit.Return))
	held := before(culprit)
	present := held != history.Value(history.Absent{})
	if held == nil {
		return opening + ", which no ordering of the earlier operations explains."
	}
	others := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op == culprit })
	source, writer := writing(held, others)
	if writer != nil && source.From <= culprit.Return {
		present = true // a delete produces an absence, as a write produces a value
	}
	if present && writer == nil {
		for _, op := range others {
			if _, value := hist.Arguments(&op); op.F != history.Read && value == held {
				a.Kind, a.Nodes, a.Since = record.AnomalyFailedWrite, []string{op.Node, culprit.Node}, min(op.Return, a.At)
				a.Message = op.Error
				return fmt.Sprintf("%s, although process %d's %s of %s had failed%s at %s.",
					opening, op.Process, op.F, hist.Value(held), hist.Via(" at", op), hist.Time(op.Return))
			}
		}
		a.Kind = record.AnomalyUnwrittenValue
		return fmt.Sprintf("%s, although no client ever wrote %s to %s.", opening, hist.Value(held), culprit.Key)
	}
	if present && source.From > culprit.Return {
		a.Kind = record.AnomalyUnwrittenValue
		return fmt.Sprintf("%s, although the first write of %s did not begin until %s.", opening, hist.Value(held),
			hist.Time(source.From))
	}
	// Find the latest operation that shows a value written after the source completed, and that precedes the culprit.
	var newest history.Op
	found := false
	for _, op := range ops {
		value, any := hist.ValueAfter(op)
		if op.Outcome != history.OK || !any || value == held && present || !op.Before(&culprit) {
			continue
		}
		origin := record.Span{From: op.Invoke}
		if op.F == history.Read {
			if origin, writer = writing(value, ops); writer == nil {
				continue
			}
		}
		if present && origin.From <= source.To {
			continue
		}
		if !found || op.Return > newest.Return {
			newest, found = op, true
		}
	}
	if !found {
		return opening + ", which no ordering of the earlier operations explains."
	}
	value, _ := hist.ValueAfter(newest)
	if newest.Process == hist.NoProcess {
		return fmt.Sprintf("%s, although the key held %s at first.", opening, hist.Value(value))
	}
	a.Nodes, a.Since = append(a.Nodes, newest.Node), newest.Return
	if newest.F == history.Read {
		return fmt.Sprintf("%s, although process %d had read %s%s at %s.",
			opening, newest.Process, hist.Value(value), hist.Via(" from", newest), hist.Time(newest.Return))
	}
	if newest.F == history.Delete {
		return fmt.Sprintf("%s, although process %d's delete had been acknowledged%s at %s.",
			opening, newest.Process, hist.Via(" by", newest), hist.Time(newest.Return))
	}
	return fmt.Sprintf("%s, although process %d's %s of %s had been acknowledged%s at %s.",
		opening, newest.Process, newest.F, hist.Value(value), hist.Via(" by", newest), hist.Time(newest.Return))
}

// describeResult returns the start of a sentence that describes an operation's result.
func describeResult(op history.Op) string {
	old, wanted := hist.Arguments(&op)
	switch {
	case op.F == history.Read:
		return fmt.Sprintf("Process %d read %s", op.Process, hist.Value(op.Out))
	case op.F == history.Write:
		return fmt.Sprintf("Process %d had its write of %s acknowledged", op.Process, hist.Value(op.In))
	case op.F == history.Delete:
		return fmt.Sprintf("Process %d had its delete acknowledged", op.Process)
	case op.Outcome == history.OK:
		return fmt.Sprintf("Process %d changed %s to %s, with a response", op.Process, hist.Value(old), hist.Value(wanted))
	}
	refused := fmt.Sprintf("Process %d failed to change %s to %s", op.Process, hist.Value(old), hist.Value(wanted))
	if op.Held != nil {
		refused += fmt.Sprintf(", because the key held %s", hist.Value(op.Held))
	}
	return refused + ", with a response"
}

// before returns the value that an operation observed in the register. It returns nil if the operation observed none,
// like a write, or shows only what the value was not.
func before(op history.Op) (held history.Value) {
	switch {
	case op.F == history.Read:
		return hist.OrAbsent(op.Out)
	case op.F == history.CAS && op.Outcome == history.OK:
		held, _ = hist.Arguments(&op)
	case hist.IsMismatch(op):
		held = op.Held
	}
	return held
}

// writing returns the period in which a value was or may have been written, from the invocation of its first write to
// the completion of its last. by is the first such write, or nil.
func writing(value history.Value, ops []history.Op) (when record.Span, by *history.Op) {
	when.From = record.Never
	for i := range ops {
		op := &ops[i]
		if _, written := hist.Arguments(op); op.F != history.Read && op.Outcome != history.Fail && written == value {
			when.From, when.To, by = min(when.From, op.Invoke), max(when.To, op.Return), cmp.Or(by, op)
		}
	}
	return when, by
}
