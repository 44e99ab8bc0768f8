package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Catches a store that rejects every write and passes on its read-only transactions alone.
func TestReadOnlyTransactionsAreAKindOfTheirOwn(t *testing.T) {
	transaction := func(f string) *history.Op {
		return &history.Op{F: history.Txn, Outcome: history.OK,
			In: history.ListOf(history.ListOf(history.Text("r"), history.Text("x"), history.Absent{}),
				history.ListOf(history.Text(f), history.Text("y"), history.Int(1)))}
	}
	var w Work
	for range 2 * minSample {
		w.Take(transaction("r"))
	}
	require.Equal(t, []Lack{{Kind: history.Txn, Owed: 5}}, Lacks(&Work{}, &w, nil, Options{Model: "bank"}))
	for range 5 {
		w.Take(transaction("add"))
	}
	require.Empty(t, Lacks(&Work{}, &w, nil, Options{Model: "bank"}))
}

// Catches totals over several runs that pass although no run proved that some kind of operation works, and totals that
// require counts which older records do not have.
func TestSummedRowsCountEachOperationType(t *testing.T) {
	plan := record.Plan{Fault: "kill-all", Count: 1}
	row := func(writes int) CoverageRow {
		row := CoverageRow{Fault: "kill-all", Windows: 1, OKAfter: 50, Under: Tries{}, After: Tries{}}
		for _, f := range hist.RegisterOperations {
			row.Under[f], row.After[f] = &Tried{Asked: 9}, &Tried{Asked: 9, Worked: 3}
			row.Of(f).Invoked = 9
		}
		row.After[history.Write].Worked = writes
		return row
	}
	sum := func(rows ...CoverageRow) []string {
		all := CoverageRow{Fault: "kill-all"}
		for _, r := range rows {
			all.Add(r)
		}
		return Gaps(plan, all, Options{})
	}
	require.Empty(t, sum(row(3), row(3)))
	require.Equal(t, []string{
		"Too few operations succeeded after kill-all was healed: 1 of 18 write, and 5 of each are required."},
		sum(row(1), row(0)))
	old := row(0)
	old.Under, old.After = nil, nil
	require.Empty(t, sum(row(0), old))
	require.Empty(t, sum(old, row(0)))
	idle := CoverageRow{Fault: "kill-all"} // as it is read back for a window without that fault
	require.Equal(t, sum(row(1), row(0)), sum(row(1), idle, row(0)))
}

// Catches a node that notifies watchers long after a change was acknowledged, and a false alarm when the cause is a
// fault or a system that is known to be slow.
func TestWatchersAreNotifiedInTime(t *testing.T) {
	watched := func(ms int, from, to uint64) history.Op {
		op := operation(5, ms, ms+1, history.Watch, history.Int(from), history.ListOf(), history.OK)
		op.Revision = to
		return op
	}
	changed := func(ms int, revision uint64) history.Op {
		op := write(1, ms, ms+1, int64(revision))
		op.Revision = revision
		return op
	}
	fault := record.Fault{Name: "split", Attempt: record.Installed, Begun: at(1500), Cleared: at(8000)}
	cutFrom := func(ms int) func(*record.Evidence) {
		return func(e *record.Evidence) {
			e.Faults = []record.Fault{{Name: "split", Attempt: record.Installed, Begun: at(ms), Cleared: at(5000),
				Cut: []record.Link{{From: "n1", To: "n2"}}}}
		}
	}
	for name, c := range map[string]struct {
		change  func(*record.Evidence)
		options Options
		late    bool
	}{
		"ten seconds late":             {func(*record.Evidence) {}, Options{}, true},
		"told by then":                 {func(e *record.Evidence) { e.Ops[2].Revision = 4 }, Options{}, false},
		"a slow system":                {func(*record.Evidence) {}, Options{Failover: 20 * time.Second}, false},
		"after a fault":                {func(e *record.Evidence) { e.Faults = []record.Fault{fault} }, Options{}, false},
		"while TCP may still back off": {cutFrom(1500), Options{}, false},
		"after a short partition":      {cutFrom(4500), Options{}, true},
		"a standstill": {func(e *record.Evidence) { e.Stalls = []record.Span{{From: at(2000), To: at(9000)}} }, Options{},
			false},
		"a change of which only watchers know the revision": {func(e *record.Evidence) {
			e.Ops[1].Revision = 0
			e.Ops = append(e.Ops, watched(11_100, 4, 4))
			e.Ops[3].Out = history.ListOf(history.ListOf(history.Int(4), history.Int(4)))
		}, Options{}, true},
		"one change that was told, without a revision of the report": {func(e *record.Evidence) {
			e.Ops[2].Revision, e.Ops[2].Out = 0, history.ListOf(history.ListOf(history.Int(4), history.Int(4)))
		}, Options{}, false},
	} {
		e := record.Evidence{Ops: []history.Op{changed(1000, 3), changed(1100, 4), watched(11_000, 4, 3)}}
		c.change(&e)
		a := newAvailability(e, c.options)
		a.lateNotifications()
		require.Equal(t, c.late, len(a.found.Broken) > 0, "%s: %s", name, a.found.Broken)
		if c.late {
			require.Equal(t, []record.Anomaly{{Kind: record.AnomalyLateNotification, Nodes: []string{"n1"}, Key: "k",
				Since: at(1101), Count: 1}}, a.found.Anomalies)
		}
	}
}

// Catches a stall that is reported as having no cause while all nodes are still restarting.
func TestARestartIsNoOutage(t *testing.T) {
	e := again() // a fault broke the quorum until 40 s
	e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(40_000) && op.Invoke < at(54_000) })
	e.Ops = append(e.Ops, failed(read(90, 44_000, 53_990, 0)))
	require.Contains(t, Availability(e, Options{}).Summary, "While no fault was active, all clients were blocked")
	require.NotContains(t, Availability(e, Options{Restart: 15 * time.Second}).Summary, "all clients were blocked")
}

// Catches a false report that the first leader stopped serving, in a system where only the leader serves and leaders
// change often. It also catches nodes that serve concurrently but escape the check because half of their operations
// fail.
func TestSuccessiveLeadersDoNotServeConcurrently(t *testing.T) {
	nodes := []string{"n1", "n2", "n3"}
	shared := func(works func(i int) bool) bool {
		var w Work
		for i := range 900 {
			op := history.Op{F: history.Write, Asked: nodes[i%3], Outcome: history.Fail}
			if works(i) {
				op.Outcome = history.OK
			}
			w.Take(&op)
		}
		return w.served[history.Write].shared()
	}
	require.False(t, shared(func(i int) bool { return i%3 == i/30%3 }))
	require.True(t, shared(func(int) bool { return true }))
	require.True(t, shared(func(i int) bool { return i*i/7%2 == 0 }))
}
