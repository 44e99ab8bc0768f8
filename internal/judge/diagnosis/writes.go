package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/format"
)

// WrongCAS returns a headline if the wrong response of a symptom is that of a cas, and otherwise "". Such a response
// need not come from a stale value: a cas that runs twice also reports a mismatch.
func (r Record) WrongCAS(s Symptom) string {
	i := slices.IndexFunc(r.Ops, func(op history.Op) bool { return op.Key == s.Key && op.Return == s.At })
	if i < 0 || r.Ops[i].F != history.CAS {
		return ""
	}
	node := cmp.Or(r.Ops[i].Node, "A node")
	if r.Ops[i].Outcome == history.OK {
		return node + " wrongly accepted a compare-and-set"
	}
	return node + " wrongly rejected a compare-and-set"
}

// repeatedWrite says that a value came back because its write was applied again, or as if it had been.
func repeatedWrite(r Record, s Symptom) string {
	stale, found := register.FindStaleRead(r.Ops, s.Key, s.At)
	if !found {
		return ""
	}
	if stale.Repeated() {
		return fmt.Sprintf("The write of %v took effect twice: its outcome was unknown, and its value was read, "+
			"overwritten, and then read again.", stale.Read.Out)
	}
	m, found := r.missOf(s)
	if !found || m.source == nil || len(m.sharing) < 2 {
		return ""
	}
	// A restart or an election can take a state back too.
	earlier := m.lastWitnessAt(m.wrong.Node)
	if earlier == nil || !r.keptRunning(m.wrong.Node, earlier.Return, s.At) || !r.keptLogSince(earlier, m) {
		return ""
	}
	return fmt.Sprintf("The overwritten value came back at %s, as if its write had run twice.", format.List(m.sharing))
}

// keptLogSince reports whether no election can have discarded a missed write since a witness saw it: there was none, or
// a later write from before them survived.
func (r Record) keptLogSince(witness *history.Op, m miss) bool {
	elections := r.electionsDuring(record.Span{From: witness.Invoke, To: m.wrong.Return + pollDelay})
	if len(elections) == 0 {
		return true
	}
	later := r.laterWrite(m)
	return later != nil && later.Return < elections[0].Time-pollDelay
}

// changeBehindMismatch says what can have replaced the value that a wrongly rejected cas expected.
func changeBehindMismatch(r Record, s Symptom) string {
	ops := r.register(s.Key)
	wrong := respondingAt(ops, s.At)
	if wrong == nil || !isMismatch(wrong) || wrong.Held != nil || s.Kind == record.AnomalyFailedWrite {
		return ""
	}
	expected, _ := intended(wrong)
	source := onlyWriteOf(ops, expected)
	if source == nil {
		return ""
	}
	var slowest *history.Op // of the failed writes; one that was refused at once is the least likely to have had effect
	var agreeing []string
	for _, op := range ops {
		old, _ := intended(op)
		switch {
		case op.Outcome != history.Fail || !op.F.Changes() || op.Return < source.Invoke:
		case isMismatch(op) && old == expected && op.Invoke > wrong.Return && op.Node != wrong.Node:
			if !changedDuring(ops, source, op.Return) {
				agreeing = withNode(agreeing, op.Node)
			}
		case isMismatch(op) || op.Invoke > wrong.Return || old != nil && old != expected:
		case slowest == nil || op.Return-op.Invoke > slowest.Return-slowest.Invoke:
			slowest = op
		}
	}
	switch {
	case slowest != nil:
		return "The mismatch is right if a failed write took effect: " + r.describeFailure(slowest) + "."
	case len(agreeing) > 0:
		return fmt.Sprintf("%s rejected the expected value too, although no other write had replaced it, as if this cas "+
			"or an earlier write had run twice.", format.List(agreeing))
	}
	return ""
}

// changedDuring reports whether another write may have taken effect between the beginning of one and a time.
func changedDuring(ops []*history.Op, write *history.Op, until time.Duration) bool {
	return slices.ContainsFunc(ops, func(op *history.Op) bool {
		return op != write && op.F.Changes() && op.Outcome == history.OK && op.Return > write.Invoke && op.Invoke < until
	})
}

// failureOfWrite says how a write that took effect had been reported as failed.
func failureOfWrite(r Record, s Symptom) string {
	if s.Kind != record.AnomalyFailedWrite {
		return ""
	}
	ops := r.register(s.Key)
	for _, failed := range ops {
		_, written := intended(failed)
		if failed.Outcome != history.Fail || written == nil || failed.Node == "" {
			continue
		}
		for _, read := range ops {
			found, _ := read.RegisterValues()
			switch {
			case found != written || read.Return != s.At && failed.Return != s.At:
			case read.Return < failed.Return:
				return fmt.Sprintf("%s; %s had returned its value %s.", r.describeFailure(failed), read.Node,
					before(read.Return, failed.Return))
			default:
				return r.describeFailure(failed) + "."
			}
		}
	}
	return ""
}

// describeFailure returns a clause on how long a node took to report a failure, and on an election meanwhile.
func (r Record) describeFailure(op *history.Op) string {
	text := fmt.Sprintf("%s failed a %s at %s, after it had waited %s", op.Node, op.F, format.Time(op.Return),
		format.Latency(op.Return-op.Invoke))
	if len(r.electionsDuring(record.Span{From: op.Invoke, To: op.Return + pollDelay})) > 0 {
		text += " across a change of leader"
	}
	return text
}
