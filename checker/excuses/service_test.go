package excuses

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

func between(from, to time.Duration) record.Span {
	return record.Span{From: from * time.Second, To: to * time.Second}
}

// Catches an excuse that lasts for the rest of a run, although no node ever comes back.
func TestEveryExcuseFromProgressEnds(t *testing.T) {
	active := between(10, 50)
	timeline := Build(record.Evidence{
		Faults: []record.Fault{{ID: 1, Name: "everything", Attempt: record.Installed, Begun: active.From, To: active.To,
			Cleared: active.To, Targets: []string{"n1"}, Killed: []string{"n1"}, Cut: []record.Link{{From: "n1", To: "n2"}},
			Isolation: active, Blocked: []record.Span{active}, Clocks: []record.Clock{{Rate: 2}}},
			{ID: 2, Routine: true, Attempt: record.Installed, Begun: active.From, To: active.To, Cleared: active.To}},
		Ops:          []history.Op{{Asked: "n2", Outcome: history.OK, Return: 11 * time.Second}},
		Observations: []record.Observation{{Node: "n1", Error: "refused"}},
		Incidents:    []record.Incident{{Kind: record.IncidentExit, Node: "n2", Exit: &record.Exit{Planned: true}}},
		Timeline:     record.Timeline{Quiet: 50 * time.Second, Again: time.Minute, End: time.Hour},
		Endpoints:    []record.Endpoint{{Node: "n1"}},
	}, Limits{Members: []string{"n1", "n2"}, Start: time.Minute, MaxOutage: 20 * time.Second, Background: true})
	for _, rule := range serviceRules() {
		require.Equal(t, rule.ID == ruleStall, len(timeline.grants(rule)) == 0, rule.ID)
		for _, x := range timeline.grants(rule) {
			require.Less(t, x.To, 3*time.Minute, rule.ID)
		}
	}
}

func TestPlannedExitsExcuseTheClusterOnlyWithoutAQuorum(t *testing.T) {
	var e record.Evidence
	for node, down := range map[string]record.Span{"n1": between(10, 14), "n2": between(12, 16)} {
		e.Incidents = append(e.Incidents,
			record.Incident{Kind: record.IncidentExit, Node: node, At: down.From, Exit: &record.Exit{Planned: true}})
		e.Observations = append(e.Observations, record.Observation{Node: node, Asked: down.To, Time: down.To})
	}
	owed := func() []record.Span {
		return Build(e, Limits{Members: []string{"n1", "n2", "n3"}}).Owed(between(0, 60), Serve)
	}
	require.Equal(t, []record.Span{between(0, 12), between(14, 60)}, owed())
	e.Incidents[0].Exit.Planned = false
	require.Equal(t, []record.Span{between(0, 60)}, owed())
}

// Catches a checker that demands the repetition of a request which the health probe has put down to a planned exit.
func TestALeaderMayRefuseRequestsWhileItShutsDown(t *testing.T) {
	down := between(10, 14)
	e := record.Evidence{
		Incidents: []record.Incident{
			{Kind: record.IncidentExit, Node: "n1", At: down.From, Exit: &record.Exit{Planned: true}}},
		Observations: []record.Observation{{Node: "n1", Asked: down.To, Time: down.To}},
	}
	owed := func(d Duty) []record.Span {
		return Build(e, Limits{Members: []string{"n1", "n2", "n3"}}).Owed(between(0, 60), d)
	}
	require.Equal(t, []record.Span{between(0, 9), between(14, 60)}, owed(Accept))
	require.Equal(t, []record.Span{between(0, 10), between(14, 60)}, owed(AvoidInternalErrors))
	e.Incidents[0].Exit.Planned = false
	require.Equal(t, []record.Span{between(0, 60)}, owed(Accept))
}

func TestRecoveryAllowsForTCPBackoff(t *testing.T) {
	cut := record.Fault{Attempt: record.Installed, Cleared: 30 * time.Second, Cut: []record.Link{{From: "n1", To: "n2"}}}
	timeline := Build(record.Evidence{Faults: []record.Fault{cut}}, Limits{MaxOutage: 20 * time.Second})
	for d, from := range map[Duty]time.Duration{Expire: 30, Serve: 40, Notify: 60, RespondInTime: 60} {
		require.Equal(t, []record.Span{between(from, 100)}, timeline.Owed(between(0, 100), d), d)
	}
}
