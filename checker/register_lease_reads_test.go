package checker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// byLease is a read that a lease answered.
func byLease(op history.Op) history.Op {
	op.AskedLease, op.ByLease = true, true
	return op
}

// revised gives operations on one key the revisions that a node would: the value's.
func revised(ops []history.Op) []history.Op {
	for i := range ops {
		if held, present := after(ops[i]); present && ops[i].Outcome == history.OK {
			ops[i].Revision = uint64(held.(history.Int)) + 10
		}
	}
	return ops
}

func slowed(begun, to int, clocks ...Clock) Fault {
	f := fault("clock-rate", begun, to)
	f.Clocks = clocks
	return f
}

// Would catch a bound that is drawn elsewhere than where leases end, clocks that add up to more than either and count
// apart, and a time that ends before the last lease does.
func TestWhenClocksGoBeyondTheBound(t *testing.T) {
	bound := LeaseBound{Drift: 10, Patience: 450 * time.Millisecond}
	slow, little, fast := Clock{"n1", 0.1, 0}, Clock{"n1", 0.95, 0}, Clock{"n2", 1.08, 0}
	for _, c := range []struct {
		name   string
		faults []Fault
		want   []Span
	}{
		{"no clock", []Fault{fault("split", 1000, 2000)}, nil},
		{"slow", []Fault{slowed(1000, 2000, slow)}, []Span{{at(1000), at(2550)}}},
		{"slow, but not much", []Fault{slowed(1000, 2000, little)}, nil},
		{"just at the bound", []Fault{slowed(1000, 2000, Clock{"n1", 0.9, 0})}, nil},
		{"just beyond", []Fault{slowed(1000, 2000, Clock{"n1", 0.899, 0})}, []Span{{at(1000), at(2550)}}},
		{"one slow, one fast", []Fault{slowed(1000, 2000, little), slowed(1500, 2500, fast)}, []Span{{at(1000), at(3050)}}},
		{"one after the other's lease", []Fault{slowed(1000, 2000, little), slowed(2560, 3000, fast)}, nil},
		{"one before that", []Fault{slowed(1000, 2000, little), slowed(2540, 3000, fast)}, []Span{{at(1000), at(3550)}}},
		{"fast", []Fault{slowed(1000, 2000, Clock{"n1", 4, 0})}, []Span{{at(1000), at(2550)}}},
		{"a small jump", []Fault{slowed(1000, 2000, Clock{"n1", 1, at(45)})}, nil},
		{"a larger one", []Fault{slowed(1000, 2000, Clock{"n1", 1, at(46)})}, []Span{{at(1000), at(2550)}}},
		{"a small jump at a rate", []Fault{slowed(1000, 2000, Clock{"n1", 0.95, at(45)})}, []Span{{at(1000), at(2550)}}},
		{"never healed", []Fault{{Begun: at(1000), From: at(1100), To: Never, Cleared: Never, Attempt: Installed,
			Clocks: []Clock{slow}}}, []Span{{at(1000), Never}}},
		{"not proven", []Fault{{Begun: at(1000), From: at(1100), To: Never, Cleared: Never, Attempt: Indeterminate,
			Clocks: []Clock{slow}}}, []Span{{at(1000), Never}}},
		{"skipped", []Fault{{Begun: at(1000), Attempt: Skipped, Clocks: []Clock{slow}}}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			var spans []Span
			for _, e := range bound.beyond(c.faults) {
				spans = append(spans, e.Span)
				require.NotEmpty(t, e.Why)
			}
			require.Equal(t, c.want, spans)
		})
	}
}

// Would catch a stale read by lease within the bound that passes, one beyond it that is called a violation, and
// anything else that hides behind either: a stale read that no lease answered, that was not asked of one, that was over
// before or began after, or that found what was not there to be found.
func TestLeaseReads(t *testing.T) {
	slow, little := Clock{"n1", 0.1, 0}, Clock{"n1", 0.95, 0}
	stale := func(begin int) history.Op { return byLease(read(9, begin, begin+10, 2001)) }
	for _, c := range []struct {
		name    string
		clocks  []Clock
		read    history.Op
		want    Verdict
		by      string // the checker that finds it
		summary string
	}{
		{"beyond the bound", []Clock{slow}, stale(12_000), Pass, "",
			"1 of 1 keys are not linearizable with these reads, which is expected beyond the bound: k"},
		{"soon after the healing", []Clock{slow}, stale(15_400), Pass, "", "1 of 1 keys are not linearizable"},
		{"fresh, beyond the bound", []Clock{slow}, byLease(read(9, 12_060, 12_070, 2222)), Pass, "",
			"These reads were also consistent: 1 of 1 keys"},
		{"within the bound", []Clock{little}, stale(12_000), Violation, NameLinearizability,
			"clocks kept to the bound of 10%"},
		{"with right clocks", nil, stale(12_000), Violation, NameLinearizability, "clocks kept to the bound of 10%"},
		{"before", []Clock{slow}, stale(9_000), Violation, NameLinearizability, "0 of them while"},
		{"long after", []Clock{slow}, stale(16_000), Violation, NameLinearizability, "0 of them while"},
		{"not by lease", []Clock{slow}, func() history.Op { r := stale(12_000); r.ByLease = false; return r }(), Violation,
			NameLinearizability, ""},
		{"not asked of a lease", []Clock{slow}, func() history.Op { r := stale(12_000); r.AskedLease = false; return r }(),
			Violation, NameLinearizability, ""},
		{"of what nobody wrote", []Clock{slow}, byLease(read(9, 12_000, 12_010, 777_777_777)), Violation, NameLeaseReads, ""},
		{"of what is written later", []Clock{slow}, byLease(read(9, 12_000, 12_010, 2981)), Violation, NameLeaseReads, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			evidence := sound()
			another := byLease(read(8, 1030, 1035, 2001)) // that some lease did answer
			evidence.Ops = append(evidence.Ops, c.read, another)
			revised(evidence.Ops)
			evidence.Faults = []Fault{slowed(10_000, 15_000, c.clocks...), evidence.Faults[1]}
			evidence.Faults[0].Name = "kill-leader" // as is planned
			report := Check(context.Background(), evidence,
				Options{Workers: 1, Lease: &LeaseBound{Drift: 10, Patience: 450 * time.Millisecond}})
			require.Equal(t, c.want, report.Verdict, report.Reasons)
			for _, result := range report.Checkers {
				if result.Name == NameLeaseReads {
					require.Contains(t, result.Summary, c.summary)
				}
				if c.want == Pass || result.Name == c.by {
					require.Equal(t, c.want, result.Verdict, result)
				}
			}
		})
	}
}

// Would catch a run that proves nothing of leases and passes for one that does.
func TestLeasesThatAnswerNothingProveNothing(t *testing.T) {
	evidence := sound()
	r := read(9, 1022, 1028, 2001)
	r.AskedLease = true
	evidence.Ops = append(evidence.Ops, r)
	report := Check(context.Background(), evidence,
		Options{Workers: 1, Lease: &LeaseBound{Drift: 10, Patience: time.Second}})
	require.Equal(t, Inconclusive, report.Verdict)
	require.Contains(t, report.Reasons[0].Text, "none was served from a lease")

	report = Check(context.Background(), sound(), Options{Workers: 1, LeaseReads: true})
	require.Equal(t, Inconclusive, report.Verdict, "nobody asked, though somebody was to")
	require.Contains(t, report.Reasons[0].Text, "Of 0 lease reads")
}
