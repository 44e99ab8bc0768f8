package checker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a run that passes although some kind of operation never succeeded during or after a fault, and a cluster that
// is blamed for legitimate rejections.
func TestEveryOperationTypeMustSucceed(t *testing.T) {
	refuse := func(e *record.Evidence, f history.F, from int, reason string) {
		for i := range e.Ops {
			if op := &e.Ops[i]; op.F == f && op.Invoke >= at(from) && op.Outcome == history.OK {
				op.Outcome, op.Out, op.Error = history.Fail, nil, reason
			}
		}
	}
	for name, c := range map[string]struct {
		change func(*record.Evidence)
		want   record.Verdict
		reason string
	}{
		"all work": {func(*record.Evidence) {}, record.Pass, ""},
		"no cas after the last fault": {func(e *record.Evidence) {
			refuse(e, history.CAS, 40_000, "refused")
			e.Ops[len(e.Ops)-1].Out = lastWritten(e.Ops)
			e.Timeline.Quiet, e.Timeline.Again = at(50_000), at(50_000)
		}, record.Unavailable,
			"No cas succeeded from 50.040 s to 59.940 s, although all faults were healed; 100 were attempted."},
		"no cas at all": {func(e *record.Evidence) {
			refuse(e, history.CAS, -1, "unknown command")
			e.Ops[len(e.Ops)-1].Out = lastWritten(e.Ops)
			e.Timeline.Quiet, e.Timeline.Again = at(50_000), at(50_000)
		}, record.Inconclusive, "unknown command"},
		"no cas under a fault that leaves a majority": {func(e *record.Evidence) {
			for i := range e.Ops {
				if op := &e.Ops[i]; op.F == history.CAS && op.Invoke > at(10_000) && op.Invoke < at(15_000) {
					op.Outcome, op.Error = history.Info, "timeout"
				}
			}
		}, record.Inconclusive, "Too few cas operations succeeded while kill-leader was active: 0 of 49, and 5 are required."},
		"each cas finds another value, and says so": {func(e *record.Evidence) {
			refuse(e, history.CAS, 0, history.ErrorMismatch)
			for i := range e.Ops {
				if op := &e.Ops[i]; op.F == history.CAS && op.Outcome == history.Fail {
					op.In = history.Pair{-1, -2} // values that no client wrote
				}
			}
			e.Ops[len(e.Ops)-1].Out = lastWritten(e.Ops)
		}, record.Inconclusive, ""},
		"no swap under a fault": {func(e *record.Evidence) {
			for i := range e.Ops {
				if op := &e.Ops[i]; op.F == history.CAS && op.Invoke > at(10_000) && op.Invoke < at(15_000) {
					op.Outcome, op.Error, op.In = history.Fail, history.ErrorMismatch, history.Pair{-1, -2}
				}
			}
		}, record.Inconclusive, ""},
		"too few to tell": {func(e *record.Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.F == history.CAS && op.Invoke > at(40_400) })
			e.Ops[len(e.Ops)-1].Out = lastWritten(e.Ops)
		}, record.Inconclusive,
			"Too few operations succeeded after no-quorum was healed: 3 of 3 cas, and 5 of each are required."},
	} {
		t.Run(name, func(t *testing.T) {
			e := again()
			c.change(&e)
			report := Check(t.Context(), e, Options{MaxGap: time.Minute})
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
			if name == "no cas at all" { // unless it worked in an earlier window of a soak
				require.Equal(t, record.Unavailable, Check(t.Context(), e, Options{MaxGap: time.Minute, Continued: true}).Verdict)
			}
			if c.reason != "" {
				require.Contains(t, report.Reasons[0].Text, c.reason)
			}
		})
	}
}

// Catches repeated stalls without any fault that go unreported. They fail the run if the system declares a shorter
// failover time.
func TestOutagesWithoutAFaultAreReported(t *testing.T) {
	e := again()
	e.Ops = without(e.Ops, func(op history.Op) bool {
		return op.Invoke > at(24_000) && op.Invoke < at(27_000) || op.Invoke > at(50_000) && op.Invoke < at(53_000)
	})
	e.Ops = append(e.Ops, failed(read(90, 24_010, 26_990, 0)), failed(read(90, 50_010, 52_990, 0)))
	for failover, want := range map[time.Duration]record.Verdict{0: record.Pass, 2 * time.Second: record.Unavailable,
		4 * time.Second: record.Pass} {
		report := Check(t.Context(), e, Options{Failover: failover})
		require.Equal(t, want, report.Verdict, "%v", report.Reasons)
		reported := false
		for _, c := range report.Checkers {
			reported = reported || strings.Contains(c.Summary,
				"While no fault was active, all clients were blocked 2 times for more than 2s; the longest outage was 3.0 s.")
		}
		require.True(t, reported, "%+v", report.Checkers)
	}
	e.Stalls = []record.Span{{From: at(24_000), To: at(26_000)}, {From: at(50_000), To: at(52_000)}}
	require.NotContains(t, availability(e, Options{Failover: 2 * time.Second}).Summary, "all clients were blocked")
}

// Catches a stall that is blamed on the cluster although two overlapping faults had broken its quorum, and a stall that
// is missed although the quorum was intact.
func TestProgressUnderFaultsThatOverlap(t *testing.T) {
	always := func(history.Op) bool { return true }
	stalls := func(op history.Op) bool { return op.Invoke < at(20_000) || op.Invoke >= at(48_000) }
	kill := func(nodes ...string) record.Fault {
		f := fault("kill", 18_000, 50_000)
		f.Down = nodes
		return f
	}
	cut := func(links ...record.Link) record.Fault {
		f := fault("cut", 19_000, 49_000)
		f.Cut = links
		return f
	}
	minority := slices.Concat(both("n2", "n3"), both("n2", "n4"), both("n2", "n5"), both("n2", "n1"))
	for _, c := range []struct {
		name   string
		keep   func(history.Op) bool
		faults []record.Fault
		want   record.Verdict
		reason string
	}{
		{"all goes on", always, []record.Fault{kill("n1"), cut(minority...)}, record.Pass, ""},
		{"it stands still, and three are left", stalls, []record.Fault{kill("n1"), cut(minority...)}, record.Unavailable,
			"No operation succeeded from 20.000 s to 48.010 s, although a quorum was healthy; 172 were attempted."},
		{"it stands still, and two are left", stalls, []record.Fault{kill("n1", "n3"), cut(minority...)}, record.Pass, ""},
		{"it stands still, and a fault says too little", stalls,
			[]record.Fault{kill("n1"),
				{Name: "cut", Attempt: record.Installed, Healing: record.Healed, Begun: at(19_000), From: at(19_100),
					To: at(49_000), Cleared: at(49_100), Unclear: true}}, record.Pass, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			report := Check(t.Context(), overlapped(c.keep, c.faults...), Options{Members: five()})
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
			if c.reason != "" {
				require.Equal(t, c.reason, report.Reasons[0].Text)
			}
		})
	}
}

// Catches a cluster without a leader that is reported as a failure of coup, and the reverse.
func TestAnUnhealedMembershipChangeMayBeAnOutage(t *testing.T) {
	nodes := []string{"n1", "n2", "n3"}
	for roles, want := range map[string]record.Verdict{"candidate candidate follower": record.Unavailable,
		"follower leader follower": record.Harness, "candidate down down": record.Harness} {
		e := again()
		e.Timeline = record.Timeline{Load: e.Timeline.Load, End: at(100_000)}
		e.Faults[1].Healing, e.Faults[1].Cleared, e.Faults[1].Voters = record.NotHealed, record.Never, nodes
		for i, role := range strings.Fields(roles) {
			o := record.Observation{Node: nodes[i], Asked: at(62_000), Time: at(62_000), Role: role, Term: 3}
			if role == "down" {
				o.Role, o.Error = "", "refused"
			}
			e.Observations = append(e.Observations, o)
		}
		report := Judge(t.Context(), e, Options{Members: nodes})
		require.Equal(t, want, report.Verdict, "%s: %v", roles, report.Reasons)
	}
}
