package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches locks and sessions that expire before a client can use them, and a false alarm when a clock was wrong or
// nothing is known about the leases.
func TestLeasesLastForASecond(t *testing.T) {
	do := func(f history.F, process, begin, end int, in, out history.Value) history.Op {
		return operation(process, begin, end, f, in, out, history.OK)
	}
	taken, one := do(history.Acquire, 1, 10, 12, nil, history.Int(1)), history.Int(1)
	next := func(at int) history.Op { return do(history.Acquire, 2, at, at+1, nil, history.Int(2)) }
	wrote := do(history.Write, 1, 10, 12, one, nil)
	gone := func(at int) history.Op { return do(history.Read, 2, at, at+1, nil, nil) }
	wrong := []record.Fault{{Attempt: record.Installed, Clocks: []record.Clock{{Node: "n1", Jump: at(9000)}},
		Begun: at(20), Cleared: at(30)}}
	for name, c := range map[string]struct {
		model  string
		ops    []history.Op
		faults []record.Fault
		broken []string
	}{
		"a lock":    {"lock", []history.Op{taken, next(1010)}, nil, nil},
		"a session": {"ephemeral", []history.Op{wrote, gone(1010)}, nil, nil},
		"a lock that ends at once": {"lock", []history.Op{taken, next(40)}, nil, []string{
			"Process 2 through n1 acquired k at 0.041 s with token 2, although process 1 had held it with the lower token 1 and a lease must last at least 1s."}},
		"a session that ends at once": {"ephemeral", []history.Op{wrote, gone(40)}, nil, []string{
			"Process 2 through n1 found k gone at 0.041 s, although process 1 had written it at 0.010 s, and a session must last at least 1s."}},
		"a lock by a wrong clock":    {"lock", []history.Op{taken, next(40)}, wrong, nil},
		"a session by a wrong clock": {"ephemeral", []history.Op{wrote, gone(40)}, wrong, nil},
	} {
		t.Run(name, func(t *testing.T) {
			report := Judge(t.Context(), record.Evidence{Ops: c.ops, Faults: c.faults}, Options{Model: c.model})
			var broken []string
			for _, r := range report.Reasons {
				if r.Verdict == record.Violation {
					broken = append(broken, r.Text)
				}
			}
			require.Equal(t, c.broken, broken)
			alone := CheckHistory(t.Context(), c.ops, nil, Options{Model: c.model})
			require.Equal(t, record.Pass, alone.Verdict, alone.Reasons)
		})
	}
}
