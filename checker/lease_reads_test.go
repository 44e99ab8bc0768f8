package checker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

// byLease marks a read as served from a lease.
func byLease(op history.Op) history.Op {
	op.AskedLease, op.ByLease = true, true
	return op
}

// revised gives the operations on one key the revisions that a node would report, derived from their values.
func revised(ops []history.Op) []history.Op {
	for i := range ops {
		if held, present := hist.ValueAfter(ops[i]); present && ops[i].Outcome == history.OK {
			ops[i].Revision = uint64(held.(history.Int)) + 10
		}
	}
	return ops
}

// Catches a stale lease read that passes while the clocks are within the drift bound, and one that is reported as a
// violation while they are beyond it. It also catches other anomalies that are excused as lease reads: a stale read
// that was not served from a lease, did not request one, or ran before or after the clock fault, and a read of a value
// that it could never have seen.
func TestLeaseReads(t *testing.T) {
	slow, little := record.Clock{Node: "n1", Rate: 0.1, Jump: 0}, record.Clock{Node: "n1", Rate: 0.95, Jump: 0}
	stale := func(begin int) history.Op { return byLease(read(9, begin, begin+10, 2001)) }
	for _, c := range []struct {
		name    string
		clocks  []record.Clock
		read    history.Op
		want    record.Verdict
		by      string // the checker that reports it
		summary string
	}{
		{"beyond the bound", []record.Clock{slow}, stale(12_000), record.Pass, "",
			"1 of 1 keys are not linearizable with these reads, which is expected beyond the bound: k"},
		{"soon after the healing", []record.Clock{slow}, stale(15_400), record.Pass, "", "1 of 1 keys are not linearizable"},
		{"fresh, beyond the bound", []record.Clock{slow}, byLease(read(9, 12_060, 12_070, 2222)), record.Pass, "",
			"These reads were also consistent: 1 of 1 keys"},
		{"within the bound", []record.Clock{little}, stale(12_000), record.Violation, NameLinearizability,
			"clocks stayed within the bound of 10%"},
		{"with right clocks", nil, stale(12_000), record.Violation, NameLinearizability, "clocks stayed within the bound of 10%"},
		{"before", []record.Clock{slow}, stale(9_000), record.Violation, NameLinearizability, "0 of them while"},
		{"long after", []record.Clock{slow}, stale(16_000), record.Violation, NameLinearizability, "0 of them while"},
		{"not by lease", []record.Clock{slow}, func() history.Op { r := stale(12_000); r.ByLease = false; return r }(), record.Violation,
			NameLinearizability, ""},
		{"not asked of a lease", []record.Clock{slow}, func() history.Op { r := stale(12_000); r.AskedLease = false; return r }(),
			record.Violation, NameLinearizability, ""},
		{"of what nobody wrote", []record.Clock{slow}, byLease(read(9, 12_000, 12_010, 777_777_777)), record.Violation, NameLeaseReads, ""},
		{"of what is written later", []record.Clock{slow}, byLease(read(9, 12_000, 12_010, 2981)), record.Violation, NameLeaseReads, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			evidence := passingRun()
			another := byLease(read(8, 1030, 1035, 2001)) // a read that was served from a lease
			evidence.Ops = append(evidence.Ops, c.read, another)
			revised(evidence.Ops)
			evidence.Faults = []record.Fault{slowed(10_000, 15_000, c.clocks...), evidence.Faults[1]}
			evidence.Faults[0].Name = "kill-leader" // the name in the plan
			report := Check(context.Background(), evidence,
				Options{Workers: 1, Lease: &register.LeaseBound{Drift: 10, Patience: 450 * time.Millisecond}})
			require.Equal(t, c.want, report.Verdict, report.Reasons)
			for _, result := range report.Checkers {
				if result.Name == NameLeaseReads {
					require.Contains(t, result.Summary, c.summary)
				}
				if c.want == record.Pass || result.Name == c.by {
					require.Equal(t, c.want, result.Verdict, result)
				}
			}
		})
	}
}

// Catches a run that is meant to test leases and passes although no read was served from one.
func TestUnusedLeaseReadsAreInconclusive(t *testing.T) {
	evidence := passingRun()
	r := read(9, 1022, 1028, 2001)
	r.AskedLease = true
	evidence.Ops = append(evidence.Ops, r)
	report := Check(context.Background(), evidence,
		Options{Workers: 1, Lease: &register.LeaseBound{Drift: 10, Patience: time.Second}})
	require.Equal(t, record.Inconclusive, report.Verdict)
	require.Contains(t, report.Reasons[0].Text, "No read was served from a lease")

	report = Check(context.Background(), passingRun(), Options{Workers: 1, LeaseReads: true})
	require.Equal(t, record.Inconclusive, report.Verdict, "nobody asked, though somebody was to")
	require.Contains(t, report.Reasons[0].Text, "(0 requested)")
}
