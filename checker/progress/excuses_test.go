package progress

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
)

func verdictOf(f record.Finding) record.Verdict {
	switch {
	case len(f.Broken) > 0:
		return record.Unavailable
	case len(f.Unknown) > 0:
		return record.Inconclusive
	}
	return record.Pass
}

func rulesOf(f record.Finding) (rules []string) {
	for _, x := range f.Excuses {
		rules = append(rules, x.Rule)
	}
	return slices.Compact(rules)
}

func TestANodeThatOnceServedMustServeAtTheEnd(t *testing.T) {
	nodes := []string{"n1", "n2", "n3"}
	reset := record.Effect{Network: faultspec.NetworkConnections, Process: faultspec.ProcessUntouched}
	for name, c := range map[string]struct {
		serves  [3][2]int     // from and until which second each node serves
		effect  record.Effect // of the fault, which is active from 10 to 12 s
		want    record.Verdict
		excused []string
	}{
		"two nodes stop early":            {serves: [3][2]int{{0, 300}, {0, 2}, {0, 2}}, want: record.Unavailable},
		"a late replica keeps serving":    {serves: [3][2]int{{0, 300}, {60, 300}, {60, 300}}, want: record.Pass},
		"a late replica stops":            {serves: [3][2]int{{0, 300}, {60, 65}}, want: record.Unavailable},
		"it stops after a harmless fault": {serves: [3][2]int{{0, 300}, {11, 20}}, effect: reset, want: record.Unavailable},
		"it may have been a primary":      {serves: [3][2]int{{0, 300}, {11, 20}}, want: record.Inconclusive},
		"the leader changes":              {serves: [3][2]int{{0, 70}, {70, 90}, {90, 300}}, want: record.Pass},
		"a primary is demoted": {serves: [3][2]int{{0, 20}, {11, 300}}, want: record.Pass,
			excused: []string{"two-primaries"}},
		"the first node stops long after the fault": {serves: [3][2]int{{0, 70}, {11, 300}}, want: record.Unavailable},
	} {
		e := record.Evidence{Faults: []record.Fault{fault("any", 10_000, 12_000)},
			Timeline: record.Timeline{Load: at(1), Quiet: at(290_000), Again: at(290_000), End: at(300_000)}}
		e.Faults[0].Effect = c.effect
		for ms := 50; ms < 300_000; ms += 50 {
			op, i := write(1, ms, ms+10, int64(ms)), ms/50%3
			if op.Asked = nodes[i]; ms/1000 < c.serves[i][0] || ms/1000 >= c.serves[i][1] {
				op = failed(op)
			}
			e.Ops = append(e.Ops, op)
		}
		found := Availability(e, Options{Members: nodes, Operations: []history.F{history.Write}})
		require.Equal(t, c.want, verdictOf(found), "%s: %v", name, found)
		require.Equal(t, c.excused, rulesOf(found), name)
		if c.want == record.Unavailable {
			require.Equal(t, record.AnomalyNodeOutage, found.Anomalies[0].Kind, name)
		}
	}
}

func TestOnlyExcusesThatMatterAreListed(t *testing.T) {
	require.Empty(t, Availability(again(), Options{}).Excuses)
	found := Availability(again(), Options{MaxGap: 5 * time.Second})
	require.Equal(t, record.Pass, verdictOf(found))
	require.Equal(t, []record.Excuse{{Rule: "no-quorum", Fault: "no-quorum",
		From: at(30_000), To: at(40_100)}}, found.Excuses)
}

func TestMissedDeadlinesAreJudgedFromTheRecord(t *testing.T) {
	exits := func(nodes ...string) func(*record.Evidence) {
		return func(e *record.Evidence) {
			for _, node := range nodes {
				e.Incidents = append(e.Incidents,
					record.Incident{Kind: record.IncidentExit, Node: node, Exit: &record.Exit{Planned: true}})
			}
		}
	}
	for name, c := range map[string]struct {
		change func(*record.Evidence)
		want   record.Verdict
	}{
		"healthy":           {exits(), record.Unavailable},
		"one planned exit":  {exits("n1"), record.Unavailable},
		"two planned exits": {exits("n1", "n2"), record.Inconclusive},
		"stalled":           {func(e *record.Evidence) { e.Incidents[0].Stalled = at(9000) }, record.Inconclusive},
		"incomplete":        {func(e *record.Evidence) { e.Timeline.End = 0 }, record.Inconclusive},
		"unknown goal":      {func(e *record.Evidence) { e.Incidents[0].Goal = "new" }, record.Inconclusive},
	} {
		e := record.Evidence{Timeline: record.Timeline{End: at(16_000)},
			Incidents: []record.Incident{{Kind: record.IncidentDeadline, Goal: GoalSettled, At: at(15_000)}}}
		c.change(&e)
		reasons := MissedDeadlines(e, Options{Members: []string{"n1", "n2", "n3"}})
		require.Len(t, reasons, 1, name)
		require.Equal(t, c.want, reasons[0].Verdict, name)
	}
}

func TestADequeueMustRemoveAnElement(t *testing.T) {
	ops := []history.Op{{F: history.Dequeue, Outcome: history.OK}}
	require.Len(t, ineffectiveTypes(ops, Options{Model: "queue"}), 1)
	ops[0].Out = history.Int(1)
	require.Empty(t, ineffectiveTypes(ops, Options{Model: "queue"}))
}

func TestWithoutRolesOnlyClientsShowThatAnOutageBlockedHealing(t *testing.T) {
	e, options := twoKills(), Options{Members: []string{"n1", "n2", "n3"}}
	f := &e.Faults[1]
	f.Begun, f.Healing, f.Cleared, f.Voters = at(15_000), record.NotHealed, record.Never, options.Members
	e.Timeline.End = at(100_000)
	require.False(t, BlockedByOutage(e, *f, options))
	refuse(&e, 16_000, 30_000)
	require.True(t, BlockedByOutage(e, *f, options))
}

func TestALeaderThatCommitsNothingBlocksHealing(t *testing.T) {
	e, options := twoKills(), Options{Members: []string{"n1", "n2", "n3"}}
	f := &e.Faults[1]
	f.Healing, f.Cleared, f.Voters = record.NotHealed, record.Never, options.Members
	e.Timeline.End = at(100_000)
	e.Observations = []record.Observation{{Node: "n1", Role: "leader"}, {Node: "n2"}, {Node: "n3"}}
	e.Ops = append(e.Ops, history.Op{F: history.Read, Outcome: history.Fail, Invoke: at(90_000), Return: at(90_001)})
	require.False(t, BlockedByOutage(e, *f, options), "no write was tried")
	e.Ops[len(e.Ops)-1].F = history.Write
	require.True(t, BlockedByOutage(e, *f, options))
}

func TestAnOutageThatARestartEndsDoesNotPassSilently(t *testing.T) {
	for name, c := range map[string]struct {
		from, to int // the outage; the fault is active from 10 to 24 s
		want     record.Verdict
		notes    int
	}{
		"it ends by itself":       {12_000, 23_000, record.Pass, 0},
		"a kill ends it":          {4000, 11_000, record.Pass, 1},
		"a rollback ends it soon": {19_000, 25_000, record.Pass, 1},
		"a rollback ends it late": {12_000, 25_000, record.Inconclusive, 0},
	} {
		e := twoKills()
		e.Faults = []record.Fault{fault("kill", 10_000, 24_000)}
		e.Faults[0].Effect = record.Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessKilled}
		refuse(&e, c.from, c.to, history.Write)
		found := Availability(e, Options{})
		require.Equal(t, c.want, verdictOf(found), "%s: %v", name, found)
		require.Len(t, found.Notes, c.notes, name)
	}
}
