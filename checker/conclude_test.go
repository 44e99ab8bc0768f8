package checker

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/doubt"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

// stopped makes the first fault stop a node, and moves the operations during that fault to another node.
func stopped(e *record.Evidence, node string) {
	f := &e.Faults[0]
	f.Halted = []string{node}
	for i := range e.Ops {
		if op := &e.Ops[i]; op.Invoke > f.From && op.Return < f.To {
			op.Node = "n3"
		}
	}
}

// Catches a pass without evidence, a verdict that hides a more severe one, and false alarms.
func TestVerdicts(t *testing.T) {
	before := func(ms int) func(history.Op) bool {
		return func(op history.Op) bool { return op.Invoke < at(ms) }
	}
	during := func(from, to int, f history.F) func(history.Op) bool {
		return func(op history.Op) bool { return op.F == f && op.Invoke >= at(from) && op.Invoke <= at(to) }
	}
	stale := func(e *record.Evidence) {
		e.Ops = append([]history.Op{write(90, 500, 501, -5), write(90, 510, 511, -6), read(90, 520, 521, -5)}, e.Ops...)
		for i := range 3 {
			e.Ops[i].Key = "stale"
		}
		e.Ops = append(e.Ops, on(read(90, 61_500, 61_501, -6), "stale"))
	}
	for name, c := range map[string]struct {
		change  func(*record.Evidence)
		options Options
		want    record.Verdict
		reason  string
	}{
		"a sound run": {func(*record.Evidence) {}, Options{}, record.Pass, ""},

		"a stale read": {stale, Options{}, record.Violation,
			"stale is not linearizable. Process 90 read -5 from n1 at 0.521 s, although process 90's write of -6 had been acknowledged by n1 at 0.511 s."},
		"two leaders": {func(e *record.Evidence) { e.Observations = append(e.Observations, leading("n3", 2, 50_000)) },
			Options{}, record.Violation,
			"Term 2 had two leaders: n2 reported that it was the leader at 11.001 s, and n3 reported that it was the leader at 50.001 s."},
		"revisions repeat": {func(e *record.Evidence) { e.Ops[0].Revision, e.Ops[2].Revision = 4, 4 }, Options{}, record.Violation,
			"Revision 4 of k already existed, but process 3's cas received the same revision at 1.050 s."},
		"a node that began on damaged files": {func(e *record.Evidence) {
			e.Faults[0].Attempt, e.Faults[0].Breach = record.Indeterminate, "n2 began on damaged files"
		}, Options{}, record.Violation, "During kill-leader, injected at 10.000 s: n2 began on damaged files."},
		"a violation in a run that was killed and could not heal": {func(e *record.Evidence) {
			stale(e)
			e.Timeline.End, e.Timeline.Final = 0, 0
			e.Problems = []string{"The disk is full."}
		}, Options{}, record.Violation,
			"stale is not linearizable. Process 90 read -5 from n1 at 0.521 s, although process 90's write of -6 had been acknowledged by n1 at 0.511 s."},

		"a problem": {func(e *record.Evidence) { e.Problems = []string{"The disk is full."} }, Options{},
			record.Harness, "The disk is full."},
		"not healed": {func(e *record.Evidence) { e.Faults[0].Healing, e.Faults[0].Reason = record.NotHealed, "a rule is left" }, Options{},
			record.Harness,
			"kill-leader, injected at 10.000 s, did not heal: a rule is left."},
		"not healed, for a node does not start": {func(e *record.Evidence) {
			f := &e.Faults[0]
			f.Healing, f.Class, f.Down = record.NotHealed, "other", []string{"n1"}
			e.Findings = []record.Reason{{Verdict: record.Inconclusive, Checker: NameProcesses, Text: "n1 died."}}
		}, Options{}, record.Inconclusive, ""},
		"nobody healed": {func(e *record.Evidence) {
			e.Faults[1].Healing, e.Faults[1].To, e.Faults[1].Cleared = record.Unhealed, record.Never, record.Never
		}, Options{}, record.Harness,
			"no-quorum, injected at 30.000 s, was never healed."},
		"nobody healed, for a law was broken": {func(e *record.Evidence) {
			e.Faults[1].Healing, e.Faults[1].To, e.Faults[1].Cleared = record.Unhealed, record.Never, record.Never
			e.Findings = []record.Reason{{Verdict: record.Unavailable, Checker: "liveness", Rule: "L2", Text: "n1 does not answer."}}
		}, Options{}, record.Unavailable,
			"n1 does not answer."},
		"the run found something": {func(e *record.Evidence) {
			e.Findings = []record.Reason{{Verdict: record.Harness, Checker: "processes", Text: "n2 was killed by the machine."}}
		}, Options{}, record.Harness,
			"n2 was killed by the machine."},

		"a final read is missing": {func(e *record.Evidence) { e.Ops = append(e.Ops, on(write(90, 59_000, 59_001, 1), "lonely")) },
			Options{}, record.Unavailable,
			"1 of 2 final reads never succeeded: lonely."},
		"a transaction reads in the end": {func(e *record.Evidence) {
			asked, key := history.Text("r"), history.Text("x")
			wrote := history.ListOf(history.ListOf(history.Text("append"), key, history.Int(1)))
			e.Ops = append(e.Ops, on(operation(90, 1_000, 1_001, history.Txn, wrote, wrote, history.OK), "all"),
				on(operation(91, 60_900, 60_901, history.Txn, history.ListOf(history.ListOf(asked, key)),
					history.ListOf(history.ListOf(asked, key, history.ListOf(history.Int(1)))), history.OK), "all"))
		}, Options{}, record.Pass, ""},
		"nothing after healing": {func(e *record.Evidence) {
			last := &e.Ops[len(e.Ops)-1]
			last.Outcome, last.Out, last.Error = history.Fail, nil, "timeout: no leader"
		}, Options{}, record.Unavailable, "1 of 1 final reads never succeeded: k."},
		"a long gap while a minority is killed": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(10_200) && op.Invoke < at(14_000) })
			e.Ops = append(e.Ops, failed(read(90, 11_000, 12_000, 0)))
		}, Options{MaxGap: 3 * time.Second}, record.Unavailable,
			"No operation succeeded from 11.000 s to 14.010 s, although a quorum was healthy; 2 were attempted."},
		"a long gap after a fault that left no quorum": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(40_000) && op.Invoke < at(46_000) })
			e.Ops = append(e.Ops, failed(read(90, 40_100, 45_900, 0)))
		}, Options{MaxGap: 5 * time.Second}, record.Unavailable, ""},
		"the same of a system that takes long to start": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(40_000) && op.Invoke < at(46_000) })
			e.Ops = append(e.Ops, failed(read(90, 40_100, 45_900, 0)))
		}, Options{MaxGap: 5 * time.Second, Restart: 3 * time.Second}, record.Pass, ""},
		"a long gap after a fault that left one, of such a system": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(15_000) && op.Invoke < at(21_000) })
			e.Ops = append(e.Ops, failed(read(90, 15_100, 20_900, 0)))
		}, Options{MaxGap: 5 * time.Second, Restart: 3 * time.Second}, record.Unavailable, ""},
		"a long gap in which nobody asked": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(20_000) && op.Invoke < at(26_000) })
		}, Options{MaxGap: 5 * time.Second}, record.Pass, ""},
		"a long gap in which the whole machine was stalled": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(20_000) && op.Invoke < at(26_000) })
			e.Ops = append(e.Ops, failed(read(90, 20_100, 26_000, 0)))
			e.Stalls = []record.Span{{From: at(20_200), To: at(25_900)}}
		}, Options{MaxGap: 5 * time.Second}, record.Inconclusive,
			"No operation succeeded from 20.100 s to 26.010 s, although a quorum was " +
				"healthy; 2 were attempted. However, coup was stalled for 5.7 of these 5.9 s: its process or the whole machine stood still. Repeat the run on a less busy machine."},
		"a long gap that is within its limit without the starvation": {starvedGap(20_200, 22_000),
			Options{MaxGap: 5 * time.Second}, record.Inconclusive,
			"No operation succeeded from 20.100 s to 26.010 s, although a quorum was healthy; 2 were attempted. However, " +
				"nodes waited for a CPU for 1.8 of these 5.9 s, so the failure is not confirmed. Repeat the run on a less " +
				"busy machine."},
		"a long gap that outlasts the starvation": {starvedGap(20_200, 22_000), Options{MaxGap: 3 * time.Second},
			record.Unavailable, ""},
		"a long gap in which the nodes hardly ran": {starvedGap(20_200, 24_700), Options{MaxGap: time.Second},
			record.Inconclusive, ""},
		"a short standstill excuses no long gap": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(20_000) && op.Invoke < at(26_000) })
			e.Ops = append(e.Ops, failed(read(90, 20_100, 26_000, 0)))
			e.Stalls = []record.Span{{From: at(20_200), To: at(20_900)}}
		}, Options{MaxGap: 5 * time.Second}, record.Unavailable, ""},
		"two long gaps, and a standstill in the longer one": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool {
				return op.Invoke > at(20_000) && op.Invoke < at(29_000) && !(op.Invoke > at(25_890) && op.Invoke < at(26_000))
			})
			e.Ops = append(e.Ops, failed(read(90, 20_100, 22_000, 0)), failed(read(90, 26_010, 26_100, 0)))
			e.Stalls = []record.Span{{From: at(20_200), To: at(24_900)}}
		}, Options{MaxGap: 2 * time.Second}, record.Unavailable, ""},
		"final reads while the machine was stalled": {func(e *record.Evidence) {
			e.Ops = append(e.Ops, on(write(90, 59_000, 59_001, 1), "lonely"))
			e.Timeline.End = e.Timeline.Final + at(20_000)
			e.Stalls = []record.Span{{From: e.Timeline.Final + at(1000), To: e.Timeline.Final + at(16_000)}}
		}, Options{}, record.Inconclusive, ""},
		"a long gap while coup isolated nodes to test a quorum": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(20_000) && op.Invoke < at(26_000) })
			e.Ops = append(e.Ops, failed(read(90, 20_100, 26_000, 0)))
			e.Faults[0].Isolation = record.Span{From: at(20_000), To: at(25_000)}
		}, Options{MaxGap: 5 * time.Second}, record.Pass, ""},
		"a long gap after the test of a quorum has failed": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(20_000) && op.Invoke < at(26_000) })
			e.Ops = append(e.Ops, failed(read(90, 20_100, 26_000, 0)))
			f := &e.Faults[0]
			f.Attempt, f.Isolation, f.Cleared = record.Indeterminate, record.Span{From: at(19_000), To: at(20_000)}, at(25_000)
		}, Options{MaxGap: 5 * time.Second}, record.Inconclusive, ""},
		"served throughout on a throttled machine": {throttle, Options{Failover: 2 * time.Second}, record.Pass, ""},
		"a long gap on a throttled machine": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(20_000) && op.Invoke < at(26_000) })
			e.Ops = append(e.Ops, failed(read(90, 20_100, 26_000, 0)))
			throttle(e)
		}, Options{MaxGap: 5 * time.Second}, record.Inconclusive, ""},
		"a gap that is within the failover limit only without the throttled time": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(22_000) && op.Invoke < at(28_000) })
			e.Ops = append(e.Ops, failed(read(90, 22_100, 28_000, 0)))
			throttle(e)
		}, Options{Failover: 2 * time.Second}, record.Inconclusive,
			"No operation succeeded from 22.100 s to 28.010 s, although no fault was active and the failover limit is " +
				"2s; 2 were attempted. " +
				"However, coup was stalled for 55.8 of the run's 62.0 s: its process or the whole machine stood still. " +
				"Repeat the run on a less busy machine."},
		"not healed while the machine was stalled": {func(e *record.Evidence) {
			f := &e.Faults[0]
			f.Healing, f.Reason, e.Stalls = record.NotHealed, "no answer in time", []record.Span{{From: f.To + 1, To: f.To + at(15_000)}}
		}, Options{}, record.Inconclusive, ""},
		"nothing was written, and nobody leads": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(60_000) })
			e.Observations[2].Role = "candidate"
			e.Timeline.Final, e.Timeline.End = 0, at(75_000)
		}, Options{}, record.Unavailable, "No election succeeded from 60.500 s to 75.000 s, although all faults were healed."},

		"never installed": {func(e *record.Evidence) {
			e.Faults[0].Attempt, e.Faults[0].Healing, e.Faults[0].Reason = record.Skipped, record.Unhealed, "no leader"
		}, Options{}, record.Inconclusive,
			"kill-leader never happened: no leader."},
		"never tried": {func(e *record.Evidence) { e.Faults = e.Faults[1:] }, Options{}, record.Inconclusive,
			"kill-leader never happened: the run ended before its turn."},
		"no time for it": {func(e *record.Evidence) { e.Plan = append(e.Plan, record.Plan{Fault: "swizzle"}) }, Options{}, record.Inconclusive,
			"swizzle was requested, but the run was too short to inject it."},
		"not proven once": {func(e *record.Evidence) {
			f := fault("kill-leader", 20_000, 21_000)
			f.Attempt, f.Reason = record.Indeterminate, "the process still runs"
			e.Faults = append(e.Faults, f)
		}, Options{}, record.Inconclusive, "kill-leader, injected at 20.000 s, was not proven active: the process still runs."},
		"not proven once, as the machine was stalled": {func(e *record.Evidence) {
			f := fault("kill-leader", 20_000, 21_000)
			f.Attempt, e.Stalls = record.Indeterminate, []record.Span{{From: f.Begun, To: f.From}}
			e.Faults = append(e.Faults, f)
		}, Options{}, record.Pass, ""},
		"never proven, as the machine was stalled": {func(e *record.Evidence) {
			f := &e.Faults[0]
			f.Attempt, f.Reason, e.Stalls = record.Indeterminate, "no answer in time", []record.Span{{From: f.Begun, To: f.From}}
		}, Options{}, record.Inconclusive, "kill-leader, injected at 10.000 s, was not proven active: no answer in time."},
		"too few cas under a fault": {func(e *record.Evidence) { e.Ops = without(e.Ops, during(10_300, 15_000, history.CAS)) },
			Options{}, record.Inconclusive,
			"Too few cas operations succeeded while kill-leader was active: 2 of 2, and 5 are required."},
		"nothing asked without a quorum": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, during(30_150, 39_950, history.Write))
		}, Options{}, record.Inconclusive,
			"Too few write operations were attempted while no-quorum was active: 1, and 5 are required."},
		"a late start": {func(e *record.Evidence) { e.Ops = without(e.Ops, before(9_700)) }, Options{}, record.Inconclusive,
			"Too few operations succeeded before the first fault: 9, and 20 are required."},
		"killed in mid-run": {func(e *record.Evidence) { e.Timeline = record.Timeline{Load: at(1000)} }, Options{}, record.Inconclusive,
			"The run was cut short during the workload; its history was checked up to 61.010 s."},
		"killed, with an active fault": {func(e *record.Evidence) {
			e.Timeline = record.Timeline{Load: at(1000), Quiet: at(60_500), Final: at(60_800)}
			e.Faults[1].Healing, e.Faults[1].To, e.Faults[1].Cleared = record.Unhealed, record.Never, record.Never
		}, Options{}, record.Inconclusive,
			"The run was cut short during the final reads; its history was checked up to 61.010 s."},
		"no final reads, and nothing that says why": {func(e *record.Evidence) { e.Timeline.Final = 0 }, Options{}, record.Inconclusive,
			"The run has no final reads, and records no reason for that."},
		"no node was asked": {func(e *record.Evidence) { e.Observations = nil }, Options{}, record.Inconclusive,
			"No node reported its status, so only the client history was checked."},
		"a node that answers clients while it is dead": {func(e *record.Evidence) {
			e.Faults[0].Halted = []string{"n1"}
			for i := range e.Ops {
				e.Ops[i].Term = 1
			}
		}, Options{}, record.Harness,
			"n1 responded at 10.130 s, although kill-leader had stopped it at 10.100 s: the fault was not active."},
		"a dead node whose answers name no term": {func(e *record.Evidence) { e.Faults[0].Halted = []string{"n1"} }, Options{},
			record.Harness,
			"n1 responded at 10.130 s, although kill-leader had stopped it at 10.100 s: the fault was not active. If the client sent the request to another node, it must report that node."},
		"a dead node that compares": {func(e *record.Evidence) {
			stopped(e, "n1")
			op := failed(cas(91, 12_000, 12_001, 1, 2))
			op.Node, op.Error = "n1", history.ErrorMismatch
			e.Ops = append(e.Ops, op)
		}, Options{}, record.Harness,
			"n1 responded at 12.001 s, although kill-leader had stopped it at 10.100 s: the fault was not active. If the client sent the request to another node, it must report that node."},
		"a node that says who leads while it is frozen": {func(e *record.Evidence) {
			e.Faults[0].Halted = []string{"n2"}
		}, Options{}, record.Harness,
			"n2 responded at 11.001 s, although kill-leader had stopped it at 10.100 s: the fault was not active."},
		"a node that answers until it is dead, and once it runs again": {func(e *record.Evidence) { stopped(e, "n1") }, Options{},
			record.Pass, ""},
		"a dead node's refusals, and connections that the kernel accepts for a frozen one": {func(e *record.Evidence) {
			stopped(e, "n1")
			op := failed(read(91, 12_000, 12_001, 0))
			op.Node, op.Error = "n1", "unreachable: connection refused"
			e.Ops = append(e.Ops, op)
			e.Observations = append(e.Observations,
				record.Observation{Node: "n1", Unsaved: true, Asked: at(12_000), Time: at(12_001)})
		}, Options{}, record.Pass, ""},
		"a torn file": {func(e *record.Evidence) { e.Damage = []string{"The last line of history.jsonl is cut short."} },
			Options{}, record.Inconclusive,
			"The last line of history.jsonl is cut short."},
		"a key too dear": {func(e *record.Evidence) {
			for _, op := range []history.Op{write(90, 59_000, 59_020, 1), write(91, 59_010, 59_030, 1),
				read(90, 61_000, 61_001, 1)} {
				e.Ops = append(e.Ops, on(op, "twice"))
			}
		}, Options{KeyTimeout: time.Nanosecond}, record.Inconclusive, ""},
		"no fault at all": {func(e *record.Evidence) { e.Plan, e.Faults = nil, nil }, Options{}, record.Inconclusive,
			"No fault was planned, so nothing was proven under faults."},
		"no fault, as asked": {func(e *record.Evidence) { e.Plan, e.Faults = nil, nil },
			Options{AllowNoFaults: true, MaxGap: time.Minute}, record.Pass, ""},
		"no fault, and hardly used": {func(e *record.Evidence) { e.Plan, e.Faults, e.Ops = nil, nil, e.Ops[:1] },
			Options{AllowNoFaults: true}, record.Unavailable, ""},
		"nothing happened": {func(e *record.Evidence) { *e = record.Evidence{Plan: e.Plan} }, Options{}, record.Inconclusive,
			"The run never reached its workload."},
	} {
		t.Run(name, func(t *testing.T) {
			evidence := passingRun()
			c.change(&evidence)
			report := Check(t.Context(), evidence, c.options)
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
			if c.want == record.Pass {
				require.Empty(t, report.Reasons)
				return
			}
			require.Equal(t, c.want, report.Reasons[0].Verdict)
			if c.reason != "" {
				require.Equal(t, c.reason, report.Reasons[0].Text)
			}
		})
	}
}

// Catches a coverage table that claims more than the run did.
func TestCoverageCounts(t *testing.T) {
	report := Check(t.Context(), passingRun(), Options{})
	require.Equal(t, []progress.CoverageRow{
		{Fault: "kill-leader", KeepsQuorum: true, Windows: 1, Owed: 1, InForce: at(4900), Read: progress.Count{Invoked: 49, OK: 49},
			Write: progress.Count{Invoked: 50, OK: 49}, CAS: progress.Count{Invoked: 49,
				OK: 49}, OKAfter: report.Coverage.Rows[0].OKAfter},
		{Fault: "no-quorum", Windows: 1, InForce: at(9900), Read: progress.Count{Invoked: 10, OK: 0},
			Write:   progress.Count{Invoked: 11, OK: 0},
			CAS:     progress.Count{Invoked: 10, OK: 0},
			OKAfter: report.Coverage.Rows[1].OKAfter},
	}, report.Coverage.Rows)
	require.Equal(t, 3*199+1, report.Coverage.Rows[1].OKAfter)
	require.Equal(t, []FaultCount{
		{Fault: "kill-leader", KeepsQuorum: true, Planned: 1, Installed: 1, Healed: 1, Verdict: record.Pass},
		{Fault: "no-quorum", Planned: 1, Installed: 1, Healed: 1, Verdict: record.Pass},
	}, report.Faults)
}

// Catches a canary that succeeds whatever the checkers return, and a verdict that ignores a failed canary.
func TestCanary(t *testing.T) {
	require.NoError(t, Canary())
	birds := canaries()
	caught := map[string]bool{}
	for i, c := range birds {
		caught[c.caughtBy] = true
		c.evidence = birds[(i+1)%len(birds)].evidence // as if the checkers found a different anomaly, or none
		require.Error(t, c.check(), c.name)
	}
	for _, name := range []string{
		NameLinearizability, NameLeaders, NameVotes, NameRevisions, NameStates, NameLeaseReads, NameAvailability,
		NameCoverage, nameBreaches, NameHarness,
	} {
		require.True(t, caught[name], "%s could find nothing any more, and nobody would notice", name)
	}
	findings := find(t.Context(), passingRun(), Options{})
	require.Equal(t, record.Pass, conclude(passingRun(), findings, Options{}).Verdict)
	findings.Canary = errors.New("a stale read: the verdict is pass, not violation")
	report := conclude(passingRun(), findings, Options{})
	require.Equal(t, record.Harness, report.Verdict)
	require.Equal(t,
		"The checkers failed on a history whose verdict is known: a stale read: the verdict is pass, not violation.",
		report.Reasons[0].Text)
}

// Catches a report with too many reasons to read, and one that drops a reason without mentioning it.
func TestReasonsAreLimited(t *testing.T) {
	evidence := passingRun()
	var ops []history.Op
	for i := range 15 {
		for _, op := range []history.Op{write(90, 500, 501, 1), write(90, 510, 511, 2), read(90, 520, 521, 1),
			read(90, 61_500, 61_501, 2)} {
			op.Revision = 3
			ops = append(ops, on(op, fmt.Sprintf("broken%d", i)))
		}
	}
	evidence.Ops = append(ops, evidence.Ops...)
	pages := t.TempDir()
	report := Check(t.Context(), evidence, Options{Pages: pages})
	count := make(map[string]int)
	for _, r := range report.Reasons {
		count[r.Checker]++
	}
	require.Equal(t, map[string]int{NameLinearizability: 11, NameRevisions: 11}, count)
	require.Equal(t, "Further keys that are not linearizable (5): broken10, broken11, broken12, broken13, broken14.",
		report.Reasons[10].Text)
	require.Contains(t, report.Reasons[21].Text, "more of the same kind.")
	require.Len(t, report.Linearizability.Suspect, 15)
	drawn, err := os.ReadDir(pages)
	require.NoError(t, err)
	require.Len(t, drawn, 10)
}

// Catches a violation that is reported although the checkers disagree on it. In that case a checker is broken, not the
// system.
func TestCheckersThatDisagree(t *testing.T) {
	report := conclude(passingRun(), allFindings{Linearizability: register.LinearizabilityResult{
		Keys: 2, OK: 1,
		Suspect: []register.KeyResult{{Key: "k4", Outcome: register.NotLinearizable, Contested: true, Explanation: []string{"No."}}},
	}}, Options{})
	require.Equal(t, record.Harness, report.Verdict)
	require.Equal(t, "The checkers disagree on k4: the search finds no linearization, but ordering the operations by revision gives one.",
		report.Reasons[0].Text)
}

// throttle stalls coup for nine tenths of a run, as a CPU quota does.
func throttle(e *record.Evidence) {
	for from := time.Duration(0); from < e.Timeline.End; from += at(100) {
		e.Stalls = append(e.Stalls, record.Span{From: from, To: from + at(90)})
	}
}

// starvedGap makes nothing succeed for 5.9 s, and starves the nodes between two times in milliseconds.
func starvedGap(from, to int) func(*record.Evidence) {
	return func(e *record.Evidence) {
		e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(20_000) && op.Invoke < at(26_000) })
		e.Ops = append(e.Ops, failed(read(90, 20_100, 26_000, 0)))
		e.Starved = []record.Span{{From: at(from), To: at(to)}}
	}
}

// A soak repeats a window only with the doubt OftenStalled.
func TestAStallExplainsAnOutageOnlyIfTheRestIsWithinTheLimit(t *testing.T) {
	for limit, want := range map[time.Duration]string{5 * time.Second: doubt.OftenStalled,
		2 * time.Second: doubt.Stalled} {
		e := passingRun()
		starvedGap(20_200, 23_200)(&e)
		e.Stalls, e.Starved = e.Starved, nil
		require.Equal(t, want, Judge(t.Context(), e, Options{MaxGap: limit}).Reasons[0].Doubt)
	}
}
