package checker

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// again is the sound run, of a time in which clients went on at its end.
func again() Evidence {
	e := sound()
	e.Timeline.Again = at(60_700)
	return e
}

// Catches a pass without a success of each kind of operation, under a fault and after it, and a cluster that is accused
// for refusals that are right.
func TestEachKindOfOperationMustWork(t *testing.T) {
	refuse := func(e *Evidence, f history.F, from int, reason string) {
		for i := range e.Ops {
			if op := &e.Ops[i]; op.F == f && op.Invoke >= at(from) && op.Outcome == history.OK {
				op.Outcome, op.Out, op.Error = history.Fail, nil, reason
			}
		}
	}
	for name, c := range map[string]struct {
		change func(*Evidence)
		want   Verdict
		reason string
	}{
		"all work": {func(*Evidence) {}, Pass, ""},
		"no cas after the last fault": {func(e *Evidence) {
			refuse(e, history.CAS, 40_000, "refused")
			e.Ops[len(e.Ops)-1].Out = lastWritten(e.Ops)
			e.Timeline.Quiet, e.Timeline.Again = at(50_000), at(50_000)
		}, Unavailable, "No cas succeeded from 50.000 s on, when there was no fault: 100 were attempted."},
		"no cas under a fault that leaves a majority": {func(e *Evidence) {
			for i := range e.Ops {
				if op := &e.Ops[i]; op.F == history.CAS && op.Invoke > at(10_000) && op.Invoke < at(15_000) {
					op.Outcome, op.Error = history.Info, "timeout"
				}
			}
		}, Inconclusive, "Too few cas operations succeeded while kill-leader was active: 0 of 49, and 5 are required."},
		"each cas finds another value, and says so": {func(e *Evidence) {
			refuse(e, history.CAS, 0, history.ErrorMismatch)
			for i := range e.Ops {
				if op := &e.Ops[i]; op.F == history.CAS && op.Outcome == history.Fail {
					op.In = history.Pair{-1, -2} // which nobody wrote
				}
			}
			e.Ops[len(e.Ops)-1].Out = lastWritten(e.Ops)
		}, Pass, ""},
		"too few to tell": {func(e *Evidence) {
			e.Ops = without(e.Ops, func(op history.Op) bool { return op.F == history.CAS && op.Invoke > at(40_400) })
			e.Ops[len(e.Ops)-1].Out = lastWritten(e.Ops)
		}, Inconclusive,
			"Too few operations succeeded after no-quorum was healed: 3 of 3 cas, and 5 of each are required."},
	} {
		t.Run(name, func(t *testing.T) {
			e := again()
			c.change(&e)
			report := Check(t.Context(), e, Options{MaxGap: time.Minute})
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
			if c.reason != "" {
				require.Equal(t, c.reason, report.Reasons[0].Text)
			}
		})
	}
}

// Catches a store that refuses whatever changes something, and passes for the transactions that only read.
func TestReadOnlyTransactionsAreAKindOfTheirOwn(t *testing.T) {
	transaction := func(f string) *history.Op {
		return &history.Op{F: history.Txn, Outcome: history.OK,
			In: history.ListOf(history.ListOf(history.Text("r"), history.Text("x"), history.Absent{}),
				history.ListOf(history.Text(f), history.Text("y"), history.Int(1)))}
	}
	var w Work
	for range 2 * enough {
		w.Take(transaction("r"))
	}
	require.Equal(t, []Lack{{Kind: history.Txn, Owed: 5}}, Lacks(&Work{}, &w, nil, Options{Model: "bank"}))
	for range 5 {
		w.Take(transaction("add"))
	}
	require.Empty(t, Lacks(&Work{}, &w, nil, Options{Model: "bank"}))
}

// Catches sums of several runs in which no run proved that a kind of operation works, and sums with older records that
// are held to what these do not tell.
func TestSumsKnowEachKind(t *testing.T) {
	plan := Plan{Fault: "kill-all", Count: 1}
	row := func(writes int) CoverageRow {
		row := CoverageRow{Fault: "kill-all", Windows: 1, OKAfter: 50, Under: Tries{}, After: Tries{}}
		for _, f := range ofRegisters {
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
		"Too few operations succeeded after kill-all was healed: 1 of 18 write, and 5 of each are required."}, sum(row(1), row(0)))
	old := row(0)
	old.Under, old.After = nil, nil
	require.Empty(t, sum(row(0), old))
	require.Empty(t, sum(old, row(0)))
}

// Catches a node that tells watchers of changes long after they were acknowledged, and one that is accused of it for a
// fault, or since its system is slow.
func TestWatchersAreToldInTime(t *testing.T) {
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
	fault := Fault{Name: "split", Attempt: Installed, Begun: at(1500), Cleared: at(8000)}
	for name, c := range map[string]struct {
		change  func(*Evidence)
		options Options
		late    bool
	}{
		"ten seconds late": {func(*Evidence) {}, Options{}, true},
		"told by then":     {func(e *Evidence) { e.Ops[2].Revision = 4 }, Options{}, false},
		"a slow system":    {func(*Evidence) {}, Options{Failover: 20 * time.Second}, false},
		"after a fault":    {func(e *Evidence) { e.Faults = []Fault{fault} }, Options{}, false},
		"a standstill":     {func(e *Evidence) { e.Stalls = []Span{{at(2000), at(9000)}} }, Options{}, false},
		"a change of which only watchers know the revision": {func(e *Evidence) {
			e.Ops[1].Revision = 0
			e.Ops = append(e.Ops, watched(11_100, 4, 4))
			e.Ops[3].Out = history.ListOf(history.ListOf(history.Int(4), history.Int(4)))
		}, Options{}, true},
		"one change that was told, without a revision of the report": {func(e *Evidence) {
			e.Ops[2].Revision, e.Ops[2].Out = 0, history.ListOf(history.ListOf(history.Int(4), history.Int(4)))
		}, Options{}, false},
	} {
		e := Evidence{Ops: []history.Op{changed(1000, 3), changed(1100, 4), watched(11_000, 4, 3)}}
		c.change(&e)
		late := toldLate(e, c.options)
		require.Equal(t, c.late, late != "", "%s: %s", name, late)
		if c.late {
			require.Equal(t, "1 clients that waited for a change were notified too late although the cluster was healthy, the first by n1 at "+
				"11.001 s: it told process 5 of changes of k up to revision 3 only, and later ones had been acknowledged by 1.101 s.",
				late)
		}
	}
}

// Catches a cluster that stands still again and again without any fault and of which nobody tells; it fails where its
// system says that another leader serves sooner.
func TestStandstillsWithoutAFaultAreTold(t *testing.T) {
	e := again()
	e.Ops = without(e.Ops, func(op history.Op) bool {
		return op.Invoke > at(24_000) && op.Invoke < at(27_000) || op.Invoke > at(50_000) && op.Invoke < at(53_000)
	})
	e.Ops = append(e.Ops, failed(read(90, 24_010, 26_990, 0)), failed(read(90, 50_010, 52_990, 0)))
	for failover, want := range map[time.Duration]Verdict{0: Pass, 2 * time.Second: Unavailable, 4 * time.Second: Pass} {
		report := Check(t.Context(), e, Options{Failover: failover})
		require.Equal(t, want, report.Verdict, "%v", report.Reasons)
		told := false
		for _, c := range report.Checkers {
			told = told || strings.Contains(c.Summary, "Without any fault all clients waited 2 times for over 2s, for 3.0 s at the longest.")
		}
		require.True(t, told, "%+v", report.Checkers)
	}
	e.Stalls = []Span{{at(24_000), at(26_000)}, {at(50_000), at(52_000)}}
	require.NotContains(t, Availability(e, Options{Failover: 2 * time.Second}).Summary, "all clients waited")
}

// Catches a cluster that is said to stand still without a fault, while all of its nodes start again.
func TestARestartIsNoStandstill(t *testing.T) {
	e := again() // a fault took the quorum until 40 s
	e.Ops = without(e.Ops, func(op history.Op) bool { return op.Invoke > at(40_000) && op.Invoke < at(54_000) })
	e.Ops = append(e.Ops, failed(read(90, 44_000, 53_990, 0)))
	require.Contains(t, Availability(e, Options{}).Summary, "Without any fault all clients waited")
	require.NotContains(t, Availability(e, Options{Restart: 15 * time.Second}).Summary, "all clients waited")
}

// Catches the first leader accused of serving no more, where only leaders serve and these change often; and nodes that
// serve side by side and are not held to it, since half of their operations fail.
func TestLeadersThatChangeOftenDoNotServeSideBySide(t *testing.T) {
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
		return w.shared(history.Write)
	}
	require.False(t, shared(func(i int) bool { return i%3 == i/30%3 }))
	require.True(t, shared(func(int) bool { return true }))
	require.True(t, shared(func(i int) bool { return i*i/7%2 == 0 }))
}
