package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/history"
	"coup/nemesis"
)

func TestBlockingMaintenanceIsExcusedUntilItsTimeout(t *testing.T) {
	const s = time.Second
	f := Installed(nemesis.Event{ID: 1, Fault: "compact+load", Phase: nemesis.Install,
		Result: nemesis.ResultInstalled, Targets: []string{"n1"}, Maintenance: []nemesis.MaintenanceCall{
			{Start: 0, End: 2 * s, Outcome: history.Fail, MayBlock: 5 * s},
			{Start: 10 * s, End: 30 * s, Outcome: history.Info, MayBlock: 5 * s},
			{Start: 40 * s, End: 50 * s, Outcome: history.OK},
		}})
	timeline := excuses.Build(record.Evidence{Faults: []record.Fault{f},
		Plan: []record.Plan{{Fault: f.Name, KeepsQuorum: true}}}, excuses.Limits{})
	require.Equal(t, []record.Span{{From: 2 * s, To: 10 * s}, {From: 15 * s, To: 60 * s}},
		timeline.Owed(record.Span{To: 60 * s}, excuses.Serve))
}

// Catches an outage that is excused by a follower which the cluster does not need, and one that is not excused although
// the cluster may be waiting.
func TestABlockedFollowerExcusesOnlyItself(t *testing.T) {
	const s = time.Second
	call := record.Span{From: 10 * s, To: 30 * s}
	roles := func(term uint64) []record.Observation {
		return []record.Observation{{Node: "n1", Role: "leader", Leader: "n1", Term: term},
			{Node: "n2", Role: "follower", Leader: "n1", Term: term}, {Node: "n3", Role: "follower", Leader: "n1", Term: term}}
	}
	for name, c := range map[string]struct {
		blocked []string
		seen    []record.Observation
		owed    bool
	}{
		"one follower":  {[]string{"n2", "n2"}, roles(2), true},
		"the leader":    {[]string{"n1"}, roles(2), false},
		"two followers": {[]string{"n2", "n3"}, roles(2), false},
		"no terms":      {[]string{"n2"}, roles(0), false},
		"no roles":      {[]string{"n2"}, nil, false},
		"an election":   {[]string{"n2"}, append(roles(2), record.Observation{Node: "n3", Term: 3, Asked: 20 * s}), false},
		"shards":        {[]string{"n2"}, append(roles(2), record.Observation{Node: "n3", Of: []string{"a"}}), false},
	} {
		e := nemesis.Event{ID: 1, Fault: "compact+load", Phase: nemesis.Install,
			Targets: c.blocked[:1]}
		for _, node := range c.blocked {
			e.Result, e.Maintenance = nemesis.ResultInstalled, append(e.Maintenance,
				nemesis.MaintenanceCall{Node: node, Start: call.From, End: call.To, Outcome: history.OK, MayBlock: time.Minute})
		}
		timeline := excuses.Build(record.Evidence{Faults: []record.Fault{Installed(e)}, Observations: c.seen,
			Plan: []record.Plan{{Fault: e.Fault, KeepsQuorum: true}}}, excuses.Limits{Members: []string{"n1", "n2", "n3"}})
		require.Equal(t, c.owed, len(timeline.Owed(call, excuses.Serve)) > 0, name)
		require.NotEmpty(t, timeline.Excuses(excuses.Serve, c.blocked[0], call), name)
	}
}
