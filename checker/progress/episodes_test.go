package progress

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// failing returns the errors for steadyWrites: the selected operations fail between two times, in milliseconds.
func failing(text string, from, to int, selects func(*history.Op) bool) func(*history.Op) string {
	return func(op *history.Op) string {
		if selects(op) && op.Invoke >= at(from) && op.Invoke < at(to) {
			return text
		}
		return ""
	}
}

func TestAnOutageOfOneNodeCountsAlthoughItEnds(t *testing.T) {
	node := func(op *history.Op) bool { return op.Asked == "n1" }
	follower := func(op *history.Op) bool { return node(op) == (op.Invoke >= at(10_000) && op.Invoke < at(40_000)) }
	for name, c := range map[string]struct {
		evidence record.Evidence
		broken   int
	}{
		"too long":            {steadyWrites(failing("no", 10_000, 35_000, node)), 1},
		"within the limit":    {steadyWrites(failing("no", 10_000, 29_000, node)), 0},
		"under a fault":       {steadyWrites(failing("no", 10_000, 35_000, node), activeFault(9000, 20_000, false)...), 0},
		"changes of a leader": {steadyWrites(failing("no", 0, 60_000, follower)), 0},
	} {
		require.Len(t, Availability(c.evidence, Options{Members: []string{"n0", "n1"}}).Broken, c.broken, name)
	}
}

func TestAFollowerMustNotHang(t *testing.T) {
	doubts := func(node string, until int, faults ...record.Fault) []string {
		e := steadyWrites(func(op *history.Op) string { op.Node = op.Asked; return "" }, faults...)
		e.Observations = []record.Observation{{Node: node}, {Node: node, Time: at(5000), Error: "timeout"},
			{Node: node, Asked: at(until), Time: at(until)}}
		return Availability(e, Options{Members: []string{"n0", "n1", "n2"}}).Unknown
	}
	require.Len(t, doubts("n2", 30_000), 1)
	require.Empty(t, doubts("n2", 24_000))
	require.Empty(t, doubts("n2", 30_000, activeFault(4000, 20_000, false)...))
	require.Empty(t, doubts("n1", 30_000), "it served")
}

func TestAnObjectMustNotKeepRefusing(t *testing.T) {
	const outage = -1 // instead of a doubt
	key := func(op *history.Op) bool { return op.Key == "k1" }
	keyAtNode := func(op *history.Op) bool { return key(op) && op.Asked == "n1" }
	for name, c := range map[string]struct {
		f      history.F
		errors func(*history.Op) string
		faults []record.Fault
		doubts int
	}{
		"releases":            {history.Release, failing("no", 50_000, 60_000, key), nil, 1},
		"trims, for long":     {history.Trim, failing("no", 10_000, 35_000, key), nil, outage},
		"a lock, for long":    {history.Acquire, failing("no", 10_000, 35_000, key), nil, outage},
		"a lock, for a lease": {history.Acquire, failing("no", 45_000, 60_000, key), nil, 0},
		"a node for each lock": {history.Acquire, failing("no", 0, 60_000, func(op *history.Op) bool {
			return key(op) == (op.Asked == "n1")
		}), nil, 0},
		"trims, for a while": {history.Trim, failing("no", 10_000, 25_000, key), nil, 0},
		"under a fault":      {history.Trim, failing("no", 50_000, 60_000, key), activeFault(49_000, 60_000, false), 0},
		"polls":              {history.Watch, failing(history.ErrorCompacted, 50_000, 60_000, key), nil, 1},
		"a lock at one node": {history.Acquire, failing("no", 50_000, 60_000, keyAtNode), nil, 1},
		"a held lock":        {history.Acquire, failing(history.ErrorHeld, 50_000, 60_000, key), nil, 0},
		"frequent refusals": {history.Trim, failing("no", 0, 60_000, func(op *history.Op) bool {
			return key(op) && op.Invoke > at(54_000) || op.Index%14 < 8
		}), nil, 0},
	} {
		a := newAvailability(steadyWrites(func(op *history.Op) string {
			if op.Forms == "f0" && c.f != history.Acquire { // only its holder changes a lock
				return ""
			}
			op.F, op.Revision = c.f, 1
			return c.errors(op)
		}, c.faults...), Options{})
		enforceTable(a)
		require.Len(t, a.found.Unknown, max(0, c.doubts), name)
		require.Equal(t, c.doubts == outage, len(a.found.Broken) > 0, name)
	}
}

func TestPollsMustNotStopAfterTheRecoveryCheck(t *testing.T) {
	for recovery, doubts := range map[int]int{49_000: 1, 0: 0} { // a killed run has no such check
		e := steadyWrites(func(op *history.Op) string {
			if op.Forms == "f0" {
				return ""
			}
			op.F, op.Revision = history.Watch, 1
			return failing("no", 50_000, 60_000, func(*history.Op) bool { return true })(op)
		})
		e.Timeline.Again = at(recovery)
		a := newAvailability(e, Options{})
		enforceTable(a)
		require.Len(t, a.found.Unknown, doubts)
	}
}

func TestARefusedAcquireRenewsNoLease(t *testing.T) {
	a := newAvailability(steadyWrites(func(op *history.Op) string {
		if op.F, op.Key = history.Acquire, "k"; op.Index == 0 {
			op.Out = history.Int(1)
			return ""
		}
		return []string{history.ErrorHeld, "busy"}[op.Index/2%2]
	}), Options{Model: "lock"})
	a.unexpiredLease()
	require.Len(t, a.found.Broken, 1)
}

func TestAKilledRunKeepsItsFailedRequests(t *testing.T) {
	key := func(op *history.Op) bool { return op.Key == "k1" }
	reasons := func(text string, to int) []record.Reason {
		e := steadyWrites(failing(text, 10_000, to, key))
		e.Timeline.End = 0
		return OutagesSoFar(e, Options{})
	}
	require.Empty(t, reasons("no", 11_000))
	require.Len(t, reasons("no", 35_000), 1)
	require.Len(t, reasons("internal error", 11_000), 1)
	require.Len(t, reasons(history.ErrorLate, 11_000), 1)
}

func TestWatchingEndpointsExcusesNoInternalError(t *testing.T) {
	e := steadyWrites(failing("internal error", 10_000, 10_001, func(*history.Op) bool { return true }))
	e.Endpoints = []record.Endpoint{{Node: "n0"}, {Node: "n1"}}
	require.True(t, e.Watched())
	require.Len(t, Availability(e, Options{}).Unknown, 1)
}

// Catches a known outage that hides a different failure at another time, and one failure that is reported twice.
func TestAFailureHidesOnlyWhatItOverlaps(t *testing.T) {
	cluster := failing("no", 5000, 27_000, func(*history.Op) bool { return true })
	for until, want := range map[int][]record.AnomalyKind{
		40_000: {record.AnomalyOutage},
		55_000: {record.AnomalyOutage, record.AnomalyNodeRefuses},
	} {
		node := failing("no", 5000, until, func(op *history.Op) bool { return op.Asked == "n1" })
		e := steadyWrites(func(op *history.Op) string { return cluster(op) + node(op) })
		var found []record.AnomalyKind
		for _, anomaly := range Availability(e, Options{Members: []string{"n0", "n1"}}).Anomalies {
			found = append(found, anomaly.Kind)
		}
		require.Equal(t, want, found, until)
	}
}
