package checker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

// Canary is a self-test. It runs small histories with known verdicts through the same checkers and rules that a run
// uses. The correct histories must pass, and each faulty one must be caught by the checker responsible for it. The
// error describes every wrong verdict.
func Canary() error {
	var misjudged []error
	for _, c := range canaries() {
		misjudged = append(misjudged, c.check())
	}
	return errors.Join(misjudged...)
}

// A canary is a history with a known verdict.
type canary struct {
	name     string
	verdict  record.Verdict
	caughtBy string // the only checker that must reach this verdict; empty for a pass
	evidence record.Evidence
}

// check checks the history, and returns an error if the result is not the expected one.
func (c canary) check() error {
	options := Options{
		Workers: 1, KeyTimeout: time.Minute, AllowNoFaults: true, MinOps: 1, MinBefore: 1,
		Lease: &register.LeaseBound{Drift: 10, Patience: 10 * time.Millisecond},
	}
	report := conclude(c.evidence, find(context.Background(), c.evidence, options), options)
	if report.Verdict != c.verdict {
		return fmt.Errorf("%s: the verdict is %s, not %s", c.name, report.Verdict, c.verdict)
	}
	for _, result := range report.Checkers {
		if caught := result.Verdict == c.verdict && c.verdict != record.Pass; caught != (result.Name == c.caughtBy) {
			return fmt.Errorf("%s: the %s checker reports %s", c.name, result.Name, result.Verdict)
		}
	}
	return nil
}

func canaries() []canary {
	passingRun := func() record.Evidence {
		at := func(ms int) time.Duration { return time.Duration(ms) * time.Millisecond }
		op := func(index, begin, end int, f history.F, in, out history.Value, revision uint64) history.Op {
			return history.Op{
				Index: int64(index), Process: index % 3, F: f, Key: "k", In: in, Out: out,
				Invoke: at(begin), Return: at(end), Outcome: history.OK, Node: "n1", Revision: revision, Term: 1,
			}
		}
		return record.Evidence{
			Ops: []history.Op{
				op(0, 10, 20, history.Write, history.Int(1), nil, 5),
				op(1, 15, 40, history.CAS, history.Pair{1, 2}, nil, 6),
				op(2, 50, 60, history.Read, nil, history.Int(2), 6),
				op(3, 110, 120, history.Read, nil, history.Int(2), 6),
			},
			Observations: []record.Observation{{Asked: at(5), Time: at(6), Node: "n1", Role: "leader", Term: 1}},
			Timeline:     record.Timeline{Load: at(1), Quiet: at(90), Final: at(100), End: at(130)},
		}
	}
	// observing returns the correct history plus a later observation in the first leader's term.
	observing := func(later record.Observation) record.Evidence {
		e := passingRun()
		later.Asked, later.Time, later.Term = 70*time.Millisecond, 71*time.Millisecond, 1
		e.Observations = append(e.Observations, later)
		return e
	}
	stale, renumbered := passingRun(), passingRun()
	stale.Ops[2].Out, stale.Ops[2].Revision = history.Int(1), 0
	usurped := observing(record.Observation{Node: "n2", Role: "leader"})
	renumbered.Ops[2].Revision = 5
	forgetful := observing(record.Observation{Node: "n1", Role: "follower"})
	forgetful.Observations[0].Vote = "n1"
	astray := observing(record.Observation{Node: "n2", Role: "follower", Applied: 6, State: "2"})
	astray.Observations[0].Applied, astray.Observations[0].State = 6, "1"
	slow := []record.Fault{{
		Name: "clock-rate", Attempt: record.Installed, Healing: record.Healed, Begun: 30 * time.Millisecond, From: 35 * time.Millisecond,
		To: 70 * time.Millisecond, Cleared: 75 * time.Millisecond, Clocks: []record.Clock{{Node: "n1", Rate: 0.1}},
	}}
	outlived, held, unexcused, invented := passingRun(), passingRun(), passingRun(), passingRun()
	for _, e := range []*record.Evidence{&outlived, &held, &invented} {
		e.Ops[2].Out, e.Ops[2].Revision, e.Ops[2].AskedLease, e.Ops[2].ByLease = history.Int(1), 5, true, true
		e.Faults = slow
	}
	held.Ops[2].Revision = 0
	held.Faults = []record.Fault{slow[0]}
	held.Faults[0].Clocks = []record.Clock{{Node: "n1", Rate: 0.95}}
	unexcused.Ops[2].Out, unexcused.Ops[2].Revision, unexcused.Faults = history.Int(1), 0, slow
	invented.Ops[2].Out = history.Int(7)
	silent, untested, careless := passingRun(), passingRun(), passingRun()
	silent.Ops[3].Outcome = history.Fail
	untested.Plan = []record.Plan{{Fault: "split", Count: 1}}
	careless.Faults = []record.Fault{slow[0]}
	careless.Faults[0].Clocks, careless.Faults[0].Breach = nil, "n1 started with corrupted files"
	undead := passingRun()
	undead.Faults = []record.Fault{slow[0]}
	undead.Faults[0].Clocks, undead.Faults[0].Halted = nil, []string{"n1"}
	// Adjacent entries must have different expected results, because the test swaps them.
	return []canary{
		{"a correct history", record.Pass, "", passingRun()},
		{"a stale read", record.Violation, NameLinearizability, stale},
		{"two leaders of a term", record.Violation, NameLeaders, usurped},
		{"a stale lease read while clocks exceeded the bound", record.Pass, "", outlived},
		{"a stale lease read while clocks were within the bound", record.Violation, NameLinearizability, held},
		{"a lease read of an unwritten value while clocks exceeded the bound", record.Violation, NameLeaseReads, invented},
		{"a stale read without a lease while clocks exceeded the bound", record.Violation,
			NameLinearizability, unexcused},
		{"a forgotten vote", record.Violation, NameVotes, forgetful},
		{"a value with two revisions", record.Violation, NameRevisions, renumbered},
		{"two states at an entry", record.Violation, NameStates, astray},
		{"a key that can no longer be read", record.Unavailable, NameAvailability, silent},
		{"a fault that was never injected", record.Inconclusive, NameCoverage, untested},
		{"a node that starts with corrupted files", record.Violation, nameBreaches, careless},
		{"a dead node that responds", record.Harness, NameHarness, undead},
	}
}
