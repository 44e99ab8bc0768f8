package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/history"
)

// mostShown is how many operations are told one by one.
const mostShown = 100

// mostInProof is from how many operations on a proof is told in lines only, and not drawn.
const mostInProof = 20

// explain tells in plain language why a register is not linearizable: what the last operation contradicts, what it
// could have found, who led then, and the operations that prove it, which proving has once more. at is when that last
// operation was answered.
func (p proof) explain(evidence Evidence) (lines []string, proving []Operation, at time.Duration) {
	shown := slices.Clone(p.ops)
	slices.SortStableFunc(shown, func(a, b history.Op) int {
		return cmp.Or(cmp.Compare(a.Return, b.Return), cmp.Compare(a.Invoke, b.Invoke))
	})
	ended := slices.DeleteFunc(slices.Clone(shown), func(op history.Op) bool { return op.Return == history.Never })
	if len(ended) == 0 {
		return nil, nil, 0
	}
	culprit := ended[len(ended)-1]
	tell := func(format string, arguments ...any) { lines = append(lines, fmt.Sprintf(format, arguments...)) }
	tell("%s", contradiction(culprit, p.ops))
	if len(p.could) > 0 {
		tell("It could have read %s.", p.alternatives())
	}
	if leaders := leadersAt(evidence.Observations, culprit.Return); leaders != "" {
		tell("At that time %s.", leaders)
	}
	switch key, when := culprit.Key, clock(culprit.Return); {
	case len(shown) > mostShown:
		tell("It contradicts some of the %d operations before it. Which ones was not found out in time.", len(shown)-1)
		return lines, nil, culprit.Return
	case len(shown) == 1:
		tell("One operation on %s, at %s, is impossible by itself:", key, when)
	case p.whole == 0:
		tell("These %d operations on %s contradict each other:", len(shown), key)
	case p.whole == 2:
		tell("The first operation on %s is possible. The next, at %s, contradicts it. These %d suffice for that:", key, when,
			len(shown))
	default:
		tell("The first %d operations on %s fit together. The next, at %s, contradicts them. These %d suffice for that:",
			p.whole-1, key, when, len(shown))
	}
	for _, op := range shown {
		tell("  %s.", describe(op))
		one := Operation{Text: action(op), From: op.Invoke}
		if op.Outcome != history.Info {
			one.To = op.Return
		}
		proving = append(proving, one)
	}
	if len(proving) > mostInProof {
		proving = nil
	}
	return lines, proving, culprit.Return
}

// alternatives are what a read could have found instead.
func (p proof) alternatives() string {
	var could []string
	for _, value := range p.could {
		could = append(could, shown(value))
	}
	return strings.Join(could, " or ")
}

// leadersAt says who led at a time, as far as nodes were asked.
func leadersAt(observations []Observation, at time.Duration) string {
	var leaders []string
	for _, s := range LeaderSpans(observations) {
		if s.Leads > 0 && s.From <= at && at < s.To {
			leaders = append(leaders, fmt.Sprintf("%s led term %d", s.Node, s.Leads))
		}
	}
	return strings.Join(leaders, ", and ")
}

// contradiction is a sentence about the operation and what speaks against it most plainly. Values need not be unique:
// what it says holds whichever write of a value was seen.
func contradiction(culprit history.Op, ops []history.Op) string {
	told := fmt.Sprintf("%s%s at %s", saw(culprit), through(" from", culprit), clock(culprit.Return))
	held := before(culprit)
	present := held != history.Value(history.Absent{})
	if held == nil {
		return told + ", which fits no order of the operations before it."
	}
	others := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op == culprit })
	source, writer := writing(held, others)
	if writer != nil && source.From <= culprit.Return {
		present = true // a delete may be the source of an absence, as a write is of a value
	}
	if present && writer == nil {
		for _, op := range others {
			if _, value := changes(&op); op.F != history.Read && value == held {
				return fmt.Sprintf("%s, although process %d's %s of %s had failed%s at %s.",
					told, op.Process, op.F, shown(held), through(" at", op), clock(op.Return))
			}
		}
		return fmt.Sprintf("%s, although nobody ever wrote %s to %s.", told, shown(held), culprit.Key)
	}
	if present && source.From > culprit.Return {
		return fmt.Sprintf("%s, although %s was only written from %s on.", told, shown(held), clock(source.From))
	}
	// The latest that was acknowledged after the source had ended, and before the culprit began.
	var newest history.Op
	found := false
	for _, op := range ops {
		value, any := after(op)
		if op.Outcome != history.OK || !any || value == held && present || !op.Before(&culprit) {
			continue
		}
		origin := Span{From: op.Invoke}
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
		return told + ", which fits no order of the operations before it."
	}
	value, _ := after(newest)
	if newest.Process == nobody {
		return fmt.Sprintf("%s, although the key held %s at first.", told, shown(value))
	}
	if newest.F == history.Read {
		return fmt.Sprintf("%s, although process %d had read %s%s at %s.",
			told, newest.Process, shown(value), through(" from", newest), clock(newest.Return))
	}
	if newest.F == history.Delete {
		return fmt.Sprintf("%s, although process %d's delete had been acknowledged%s at %s.",
			told, newest.Process, through(" by", newest), clock(newest.Return))
	}
	return fmt.Sprintf("%s, although process %d's %s of %s had been acknowledged%s at %s.",
		told, newest.Process, newest.F, shown(value), through(" by", newest), clock(newest.Return))
}

// saw begins a sentence with what an operation was answered.
func saw(op history.Op) string {
	old, wanted := changes(&op)
	switch {
	case op.F == history.Read:
		return fmt.Sprintf("Process %d read %s", op.Process, shown(op.Out))
	case op.F == history.Write:
		return fmt.Sprintf("Process %d had its write of %s acknowledged", op.Process, shown(op.In))
	case op.F == history.Delete:
		return fmt.Sprintf("Process %d had its delete acknowledged", op.Process)
	case op.Outcome == history.OK:
		return fmt.Sprintf("Process %d changed %s to %s, with an answer", op.Process, shown(old), shown(wanted))
	}
	refused := fmt.Sprintf("Process %d was refused to change %s to %s", op.Process, shown(old), shown(wanted))
	if op.Held != nil {
		refused += fmt.Sprintf(", because the key held %s", shown(op.Held))
	}
	return refused + ", with an answer"
}

// before is the value that an operation found in the register; nil when it looked at none, as a write does, or only
// tells what the value was not.
func before(op history.Op) (held history.Value) {
	switch {
	case op.F == history.Read:
		return found(op.Out)
	case op.F == history.CAS && op.Outcome == history.OK:
		held, _ = changes(&op)
	case isMismatch(op):
		held = op.Held
	}
	return held
}

// writing is when a value was written, or may have been: from the beginning of the first write of it to the end of the
// last. by is the first that did so; nil for none.
func writing(value history.Value, ops []history.Op) (when Span, by *history.Op) {
	when.From = Never
	for i := range ops {
		op := &ops[i]
		if _, written := changes(op); op.F != history.Read && op.Outcome != history.Fail && written == value {
			when.From, when.To, by = min(when.From, op.Invoke), max(when.To, op.Return), cmp.Or(by, op)
		}
	}
	return when, by
}
