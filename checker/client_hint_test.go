package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// The hint must appear for the symptoms of a faulty client, and not for a stale read, which real systems serve
// without any fault.
func TestClientHint(t *testing.T) {
	stale := func(ms int) []history.Op {
		return []history.Op{write(90, ms, ms+1, -5), write(90, ms+10, ms+11, -6), read(90, ms+20, ms+21, -5)}
	}
	unwritten := func(ms int) []history.Op { return []history.Op{write(90, ms, ms+1, -6), read(90, ms+20, ms+21, -7)} }
	failed := func(ms int) []history.Op {
		ops := stale(ms)
		ops[0].Outcome = history.Fail
		return ops
	}
	for name, c := range map[string]struct {
		ops          []history.Op
		client, hint string
	}{
		"stale read":            {stale(2000), "the client", ""},
		"value never written":   {unwritten(2000), "the client", "Check that the client uses the requested key"},
		"failed write was read": {failed(2000), "the client", "Check that the client reports fail only"},
		"coup's own client":     {unwritten(2000), "", ""},
		"after the first fault": {unwritten(20_000), "the client", ""},
	} {
		t.Run(name, func(t *testing.T) {
			e := passingRun()
			for _, op := range append(c.ops, read(90, 61_500, 61_501, -6)) {
				e.Ops = append(e.Ops, on(op, "odd"))
			}
			report := Check(t.Context(), e, Options{Client: c.client})
			require.Equal(t, Violation, report.Verdict)
			if c.hint == "" {
				require.NotContains(t, report.Reasons[0].Text, "Check that")
			} else {
				require.Contains(t, report.Reasons[0].Text, c.hint)
			}
		})
	}
	require.Contains(t, clientSymptom([]history.Op{write(1, 1, 2, 5), {F: history.Read, Outcome: history.OK}}, 1, Never),
		"no read returned a value")
}
