package progress

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/record"
	"coup/history"
)

// slowRestarts returns a run of three nodes in which n1 is killed at 10 s and n2 at 15 s. Both respond again at 40 s,
// and clients are not served from 15 s until served.
func slowRestarts(served int) record.Evidence {
	e := record.Evidence{
		Ops:      checkertest.WorkingRegister(1000, 100_000),
		Faults:   []record.Fault{fault("kill", 10_000, 11_000), fault("kill", 15_000, 16_000)},
		Plan:     []record.Plan{{Fault: "kill", Count: 2, KeepsQuorum: true}},
		Timeline: record.Timeline{Load: at(1000), Quiet: at(99_000), End: at(100_000)},
	}
	for i, node := range []string{"n1", "n2"} {
		f := &e.Faults[i]
		f.ID, f.Targets, f.Down, f.Killed = i, []string{node}, []string{node}, []string{node}
		e.Observations = append(e.Observations, record.Observation{Node: node, Time: f.From, Error: "refused"},
			record.Observation{Node: node, Time: at(40_000)})
	}
	for i := range e.Ops {
		e.Ops[i].Node, e.Ops[i].Asked = "n3", "n3"
	}
	refuse(&e, 15_000, served)
	return e
}

func TestADeclaredStartTimeCoversRecoveries(t *testing.T) {
	check := func(e record.Evidence, start time.Duration) record.Finding {
		return Availability(e, Options{Members: []string{"n1", "n2", "n3"}, Start: start})
	}
	require.NotEmpty(t, check(slowRestarts(40_000), 0).Broken, "nothing is declared")
	found := check(slowRestarts(40_000), 90*time.Second)
	require.Empty(t, found.Broken)
	require.Len(t, found.Notes, 1)
	require.NotEmpty(t, check(slowRestarts(70_000), 30*time.Second).Broken, "the declared time has passed")

	later := slowRestarts(40_000)
	refuse(&later, 50_000, 80_000)
	require.NotEmpty(t, check(later, 90*time.Second).Broken, "the nodes had recovered before this outage")
}

func TestAnUndeclaredLimitOnValuesIsNoOutage(t *testing.T) {
	for _, onceAccepted := range []bool{false, true} {
		e := again()
		for ms := 61_000; ms < 70_000; ms += 100 {
			large := failed(write(9, ms, ms+10, 7))
			large.Class = largeValues
			e.Ops = append(e.Ops, large)
		}
		e.Ops = append(e.Ops, checkertest.WorkingRegister(61_000, 70_000)...)
		if onceAccepted {
			e.Ops[0].Class = largeValues
		}
		found := Availability(e, Options{})
		require.Equal(t, onceAccepted, len(found.Broken) > 0, found.Broken)
		require.Equal(t, !onceAccepted, len(found.Unknown) > 0, found.Unknown)
	}

	e := twoKills()
	refuse(&e, 0, 30_000, history.Write, history.CAS)
	require.Empty(t, Availability(e, Options{}).Broken, "writes never worked")
	found := Availability(e, Options{Continued: true})
	require.Contains(t, found.Summary, "without a successful write was 29.0 s")
	require.NotContains(t, found.Summary, "without success was")
	e.Scope.MinValueSize = 100_000
	found = Availability(e, Options{})
	require.Empty(t, found.Broken)
	require.Contains(t, fmt.Sprint(found.Unknown), "--value-size")
}

// Catches the advice to declare a limit, in a run that ended before it had tried a large value without faults.
func TestARunThatEndedEarlySuggestsNoLimitOnValues(t *testing.T) {
	e := again()
	large := failed(write(9, 500, 510, 7))
	large.Class = largeValues
	e.Ops = append([]history.Op{large}, e.Ops...)
	e.Timeline.Quiet, e.Timeline.Again, e.Timeline.Final = 0, 0, 0
	e.Timeline.Interrupted = true
	require.NotContains(t, fmt.Sprint(Availability(e, Options{}).Unknown), "max_value_size")
}

// With one contended lock, nearly every acquire finds it held, and few are granted.
func TestANodeThatGrantedALockMustGrantOneAgain(t *testing.T) {
	nodes, options := []string{"n1", "n2", "n3"}, Options{Model: "lock", MinOps: 1}
	play := func(w *Work, refusing string, rounds int) {
		for round := range rounds {
			for _, node := range nodes {
				acquire := history.Op{F: history.Acquire, Asked: node, Outcome: history.Fail, Error: history.ErrorHeld}
				if node == refusing {
					acquire.Error = "broken"
				} else if round == 0 {
					acquire.Outcome = history.OK
					w.Take(&history.Op{F: history.Release, Asked: node, Outcome: history.OK})
				}
				w.Take(&acquire)
			}
		}
	}
	for _, c := range []struct{ before, after, lacks string }{{"", "", "[]"}, {"", "n3", "[acquire n3]"},
		{"n3", "n3", "[acquire n3]"}} {
		var before, since Work
		play(&before, c.before, 20)
		play(&since, c.after, 20)
		require.Equal(t, c.lacks, fmt.Sprint(Lacks(&before, &since, nodes, options)), c)
	}
}

// Catches an outage that goes unnoticed because it follows the last fault of a run.
func TestTheFailoverLimitHoldsAfterTheWorkload(t *testing.T) {
	e := slowRestarts(40_000)
	e.Timeline.Quiet, e.Timeline.Again = at(17_000), at(18_000)
	o := Options{Members: []string{"n1", "n2", "n3"}, Failover: 2 * time.Second, Start: 30 * time.Second}
	require.Empty(t, Availability(e, o).Broken)
	o.Start = 4 * time.Second
	require.Len(t, Availability(e, o).Broken, 1)
}

func TestOnlyANewProcessIsStarting(t *testing.T) {
	e, o := slowRestarts(40_000), Options{Members: []string{"n1", "n2", "n3"}, Start: 90 * time.Second}
	e.Faults[1].Killed = nil
	require.NotEmpty(t, Availability(e, o).Broken, "n2 hangs")
	e.Incidents = []record.Incident{{Kind: record.IncidentExit, Node: "n2", At: at(15_500), Exit: &record.Exit{}}}
	require.Empty(t, Availability(e, o).Broken)
}

func TestTheFailoverLimitAppliesToTheMeasuredOutage(t *testing.T) {
	blocking := func(f *record.Fault) { f.Scripted, f.From = true, f.To }
	held := func(f *record.Fault) { f.Scripted, f.Held = true, true }
	kill := func(f *record.Fault) { f.Name, f.Halted, f.Down = "kill", []string{"n1"}, []string{"n1"} }
	for name, c := range map[string]struct {
		endpoints               int
		change                  func(*record.Fault)
		served, outages, doubts int
	}{
		"a command that waits":    {1, blocking, 22_000, 1, 0},
		"on nodes of coup":        {0, blocking, 22_000, 1, 0},
		"after a quick failover":  {1, blocking, 11_000, 0, 0},
		"a fault that coup holds": {1, held, 23_000, 0, 0},
		"a slow failover in it":   {1, held, 20_000, 1, 0},
		"a slow return after it":  {1, held, 26_000, 1, 0},
		"a slow election":         {0, kill, 20_000, 0, 1},
		"a quick election":        {0, kill, 12_000, 0, 0},
	} {
		e := slowRestarts(0)
		e.Faults, e.Observations = []record.Fault{fault("own", 10_000, 22_000)}, nil
		e.Endpoints = make([]record.Endpoint, c.endpoints)
		c.change(&e.Faults[0])
		refuse(&e, 10_000, c.served)
		found := Availability(e, Options{Members: []string{"n1", "n2", "n3"}, Failover: 2 * time.Second})
		require.Len(t, found.Broken, c.outages, name)
		require.Len(t, found.Unknown, c.doubts, name)
	}
}

// Catches a slow state transfer that is reported although the node kept its process, and served within ready.
func TestTheReadyTimeCoversCatchingUpAfterAnyFault(t *testing.T) {
	partition := activeFault(9000, 12_000, false)
	partition[0].Targets = []string{"n1"}
	e := steadyWrites(failing("loading", 10_000, 55_000, func(op *history.Op) bool { return op.Asked == "n1" }),
		partition...)
	for ready, outages := range map[time.Duration]int{0: 1, 10 * time.Second: 1, time.Minute: 0} {
		require.Len(t, Availability(e, Options{Members: []string{"n0", "n1"}, Start: ready}).Broken, outages, ready)
	}
}

// Catches a node that has stopped for good in a record whose last phase is too short to show that.
func TestANodeMustNotRefuseUntilTheEndOfAnOldRecord(t *testing.T) {
	for since, outages := range map[int]int{40_000: 1, 55_000: 0} {
		e := steadyWrites(failing("no", since, 60_000, func(op *history.Op) bool { return op.Asked == "n1" }),
			activeFault(58_000, 59_000, false)...)
		require.Len(t, Availability(e, Options{Members: []string{"n0", "n1"}}).Broken, outages, since)
		e.Faults = nil // the node has then served in the last phase
		require.Len(t, Availability(e, Options{Members: []string{"n0", "n1"}}).Broken, outages, since)
	}
}
