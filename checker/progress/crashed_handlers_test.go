package progress

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

func TestALostConnectionWithARuntimeErrorIsAnInternalError(t *testing.T) {
	for name, c := range map[string]struct {
		err, node, expected string
		since, until        int
		faults              []record.Fault
		reported            bool
	}{
		"both":             {since: 9800, until: 10_300, reported: true},
		"Go's error":       {err: `Put "http://n0/k": EOF`, since: 9800, until: 10_300, reported: true},
		"a refusal":        {err: "not the leader", since: 9800, until: 10_300},
		"a timeout":        {err: "timed out", since: 9800, until: 10_300},
		"another node":     {node: "n1", since: 9800, until: 10_300},
		"another time":     {since: 8000, until: 8500},
		"a vague time":     {since: 1000, until: 30_000},
		"a fault":          {since: 9800, until: 10_300, faults: activeFault(9000, 11_000, false)},
		"a declared error": {since: 9800, until: 10_300, expected: "'lookup'"},
	} {
		e := steadyWrites(func(op *history.Op) string {
			if op.Invoke != at(10_000) {
				return ""
			}
			return cmp.Or(c.err, "ConnectionError: closed")
		}, c.faults...)
		e.Incidents = []record.Incident{{Kind: record.IncidentRuntimeError, Node: cmp.Or(c.node, "n0"), Since: at(c.since),
			At: at(c.until), Log: []string{"AttributeError: 'NoneType' object has no attribute 'lookup'"}}}
		a := newAvailability(e, Options{ExpectedErrors: []string{c.expected}})
		a.episodes()
		require.Equal(t, c.reported, len(a.found.Unknown) == 1, name)
	}
}
