package checkertest

import (
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// WithFinalWork returns PassingRun with a last phase in which clients resumed after all faults were healed.
func WithFinalWork() record.Evidence {
	e := PassingRun()
	e.Timeline.Again = At(60_700)
	return e
}

// BothWays returns the links between two nodes.
func BothWays(a, b string) []record.Link { return []record.Link{{From: a, To: b}, {From: b, To: a}} }

// FiveNodes returns the names of five nodes.
func FiveNodes() []string { return []string{"n1", "n2", "n3", "n4", "n5"} }

// Overlapped returns a run of five nodes in which a kill and a network partition overlap from 20 s to 50 s. keep
// selects the successful operations.
func Overlapped(keep func(op history.Op) bool, faults ...record.Fault) record.Evidence {
	ops := Without(WorkingRegister(1000, 70_000), func(op history.Op) bool { return !keep(op) })
	for ms := 20_000; ms < 50_000; ms += 500 {
		ops = append(ops, Failed(Read(ms, ms, ms+400, 0)), MaybeWrite(ms+1, ms, int64(900_000+ms)),
			MaybeCAS(ms+2, ms, 1, int64(800_000+ms)))
	}
	final := ReadNothing(7, 71_000, 71_010)
	final.Out = LastWritten(ops)
	return record.Evidence{
		Ops: append(ops, final), Faults: faults,
		Plan:         []record.Plan{{Fault: "kill", Count: 1, KeepsQuorum: true}, {Fault: "cut", Count: 1, KeepsQuorum: true}},
		Observations: []record.Observation{Leading("n1", 1, 500)},
		Timeline:     record.Timeline{Load: At(1000), Quiet: At(70_500), Final: At(70_800), End: At(72_000)},
	}
}

// TwoKills returns a run without an outage in which one fault type kills n1 from 10 to 14 s and n2 from 20 to 24 s.
func TwoKills() record.Evidence {
	e := record.Evidence{
		Ops:          WorkingRegister(1000, 30_000),
		Faults:       []record.Fault{HealedFault("kill", 10_000, 14_000), HealedFault("kill", 20_000, 24_000)},
		Plan:         []record.Plan{{Fault: "kill", Count: 2, KeepsQuorum: true}},
		Observations: []record.Observation{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}},
		Timeline:     record.Timeline{Load: At(1000), Quiet: At(30_000), End: At(31_000)},
	}
	e.Faults[0].Killed = []string{"n1"}
	e.Faults[1].ID, e.Faults[1].Targets, e.Faults[1].Killed = 1, []string{"n2"}, []string{"n2"}
	return e
}

// Refuse fails the operations that were invoked between two times, or only those of the given types.
func Refuse(e *record.Evidence, from, to int, only ...history.F) {
	for i, op := range e.Ops {
		if op.Invoke >= At(from) && op.Invoke <= At(to) && (only == nil || slices.Contains(only, op.F)) {
			e.Ops[i].Outcome, e.Ops[i].Error = history.Fail, "refused"
		}
	}
}

// ReportingRun returns a run of three nodes that report their Raft state, as raftnode does. n1 leads term 1, and
// after all faults are healed every node has applied 9 entries.
func ReportingRun() record.Evidence {
	at := func(s int) time.Duration { return time.Duration(s) * time.Second }
	var e record.Evidence
	for _, s := range []int{1, 20} {
		for _, node := range []string{"n1", "n2", "n3"} {
			o := record.Observation{Asked: at(s), Time: at(s) + 1, Node: node, Role: "follower", Term: 1, Leader: "n1",
				Vote:   "n1",
				Commit: 3, Applied: 3, State: "7"}
			if s == 20 {
				o.Commit, o.Applied, o.State = 9, 9, "8"
			}
			if node == "n1" {
				o.Role = "leader"
			}
			e.Observations = append(e.Observations, o)
		}
	}
	e.Ops = []history.Op{{F: history.Write, Key: "k", In: history.Int(1), Invoke: at(5), Return: at(6),
		Outcome: history.OK, Node: "n1", Revision: 8, Term: 1}}
	e.Timeline = record.Timeline{Load: at(2), Quiet: at(19), Final: at(21), End: at(22)}
	return e
}

// Leading returns an observation of a leader.
func Leading(node string, term uint64, ms int) record.Observation {
	return record.Observation{Asked: At(ms), Time: At(ms + 1), Node: node, Role: "leader", Term: term}
}

// OnKey moves an operation to another key.
func OnKey(op history.Op, key string) history.Op {
	op.Key = key
	return op
}

// Histories returns how many random histories a test tries: few, unless COUP_HISTORIES is set, as by `make agreement`.
func Histories(few int) int {
	if more, err := strconv.Atoi(os.Getenv("COUP_HISTORIES")); err == nil {
		return more
	}
	if testing.Short() { // under the race detector each takes ten times as long
		return few / 20
	}
	return few
}

// At converts milliseconds to a time in a run.
func At(ms int) time.Duration { return time.Duration(ms) * time.Millisecond }

// Operation returns an operation on the key "k" at n1, without a revision.
func Operation(process, begin, end int, f history.F, in, out history.Value, outcome history.Type) history.Op {
	op := history.Op{
		Index: int64(process), Process: process, F: f, Key: "k", In: in, Out: out,
		Invoke: At(begin), Return: At(end), Outcome: outcome, Node: "n1",
	}
	if outcome == history.Info {
		op.Return = history.Never
	}
	return op
}

// Write returns a successful write.
func Write(process, begin, end int, v int64) history.Op {
	return Operation(process, begin, end, history.Write, history.Int(v), nil, history.OK)
}

// MaybeWrite returns a write of unknown outcome.
func MaybeWrite(process, begin int, v int64) history.Op {
	return Operation(process, begin, 0, history.Write, history.Int(v), nil, history.Info)
}

// Read returns a successful read.
func Read(process, begin, end int, v int64) history.Op {
	return Operation(process, begin, end, history.Read, nil, history.Int(v), history.OK)
}

// ReadNothing returns a read that found the key absent.
func ReadNothing(process, begin, end int) history.Op {
	return Operation(process, begin, end, history.Read, nil, nil, history.OK)
}

// CAS returns a successful cas.
func CAS(process, begin, end int, expect, v int64) history.Op {
	return Operation(process, begin, end, history.CAS, history.Pair{expect, v}, nil, history.OK)
}

// MaybeCAS returns a cas of unknown outcome.
func MaybeCAS(process, begin int, expect, v int64) history.Op {
	return Operation(process, begin, 0, history.CAS, history.Pair{expect, v}, nil, history.Info)
}

// RefusedCAS returns a cas that failed with a mismatch.
func RefusedCAS(process, begin, end int, expect, v int64) history.Op {
	op := Operation(process, begin, end, history.CAS, history.Pair{expect, v}, nil, history.Fail)
	op.Error = history.ErrorMismatch + ": another value"
	return op
}

// Failed makes an operation fail without effect.
func Failed(op history.Op) history.Op {
	op.Outcome, op.Error = history.Fail, "not_leader: n2 leads"
	return op
}

// Slowed returns a healed clock fault.
func Slowed(begun, to int, clocks ...record.Clock) record.Fault {
	f := HealedFault("clock-rate", begun, to)
	f.Clocks = clocks
	return f
}

// Steady returns a long history of a register, in which one client reads each value that another has just written.
func Steady(pairs int) []history.Event {
	var events []history.Event
	add := func(process int, kind history.Type, f history.F, v history.Value) {
		n := len(events)
		events = append(events, history.Event{Index: int64(n), Time: At(n), Process: process, Type: kind,
			F: f, Key: "k", Value: v})
	}
	for i := range pairs {
		add(1, history.Invoke, history.Write, history.Int(i))
		add(1, history.OK, history.Write, history.Int(i))
		add(2, history.Invoke, history.Read, nil)
		add(2, history.OK, history.Read, history.Int(i))
	}
	return events
}

// WorkingRegister returns a linearizable history with a write, a read and a cas every 100 ms.
func WorkingRegister(from, to int) []history.Op {
	var ops []history.Op
	for ms, v := from, int64(from)*2; ms < to; ms, v = ms+100, v+2 {
		ops = append(ops, Write(1, ms, ms+10, v+1), Read(2, ms+20, ms+30, v+1), CAS(3, ms+40, ms+50, v+1, v+2))
	}
	return ops
}

// Without returns the operations for which drop is false.
func Without(ops []history.Op, drop func(history.Op) bool) []history.Op {
	var left []history.Op
	for _, op := range ops {
		if !drop(op) {
			left = append(left, op)
		}
	}
	return left
}

// HealedFault returns a fault on n1 that was injected and healed.
func HealedFault(name string, begun, to int) record.Fault {
	return record.Fault{
		Name: name, Targets: []string{"n1"}, Attempt: record.Installed, Healing: record.Healed,
		Begun: At(begun), From: At(begun + 100), To: At(to), Cleared: At(to + 100),
	}
}

// PassingRun returns a run without coverage gaps. It has two faults, of which the second removes the quorum.
func PassingRun() record.Evidence {
	ops := Without(WorkingRegister(1000, 60_000),
		func(op history.Op) bool { return op.Return > At(30_100) && op.Invoke < At(40_000) })
	for ms := 30_200; ms < 40_000; ms += 1000 {
		ops = append(ops, Failed(Read(ms, ms, ms+500, 0)), MaybeWrite(ms+1, ms, int64(900_000+ms)),
			MaybeCAS(ms+2, ms, 1, int64(800_000+ms)))
	}
	final := ReadNothing(7, 61_000, 61_010)
	final.Out = LastWritten(ops)
	ops = append(ops, final)
	return record.Evidence{
		Ops:    ops,
		Faults: []record.Fault{HealedFault("kill-leader", 10_000, 15_000), HealedFault("no-quorum", 30_000, 40_000)},
		Plan:   []record.Plan{{Fault: "kill-leader", Count: 1, KeepsQuorum: true}, {Fault: "no-quorum", Count: 1}},
		Observations: []record.Observation{
			Leading("n1", 1, 500), Leading("n2", 2, 11_000), Leading("n2", 2, 60_600),
		},
		Timeline: record.Timeline{Load: At(1000), Quiet: At(60_500), Final: At(60_800), End: At(62_000)},
	}
}

// LastWritten returns the value of the last successful write.
func LastWritten(ops []history.Op) history.Value {
	var held history.Value
	for _, op := range ops {
		if v, _ := hist.ValueAfter(op); op.F != history.Read && op.Outcome == history.OK {
			held = v
		}
	}
	return held
}
