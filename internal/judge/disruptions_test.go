package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
	"coup/internal/faultspec"
	"coup/internal/judge/actions"
)

// Catches a claim of a leader kill or a failover that rests only on the name of a fault.
func TestDisruptionsCountWhatWasObserved(t *testing.T) {
	const s = time.Second
	e := record.Evidence{Observations: []record.Observation{
		{Node: "n1", Time: 1 * s, Role: "leader"}, {Node: "n2", Time: 1 * s, Role: "follower"},
		{Node: "n1", Time: 10*s + 1, Error: "refused"}, {Node: "n2", Time: 11 * s, Role: "leader"},
	}}
	for _, network := range []faultspec.NetworkEffect{faultspec.NetworkPartitioned, faultspec.NetworkDegraded} {
		e.Faults = append(e.Faults, record.Fault{Attempt: record.Installed, Cut: make([]record.Link, 1),
			Effect: record.Effect{Network: network}})
	}
	kill := func(at time.Duration, nodes ...string) actions.Action {
		return actions.Action{Name: "kill-leader", Begun: at, From: at + 2, Proven: true, Killed: nodes}
	}
	unproven, inRound := kill(3*s, "n1"), kill(14*s, "n2")
	unproven.Proven = false
	inRound.Within = "combination"
	isolation := actions.Action{Begun: 13 * s, Proven: true, Severs: true, Nodes: []string{"n2"},
		Links: []record.Link{{From: "n2", To: "n1"}, {From: "n1", To: "n2"}}}
	all := []actions.Action{kill(2*s, "n2"), unproven, kill(10*s, "n1"), kill(12*s, "n1"), isolation, inRound,
		kill(15*s, "n1", "n2")}
	var r checker.Report
	for _, a := range all {
		r.Impact = append(r.Impact, stats.Impact{At: a.Begun, Recovery: a.Begun / 100})
	}
	require.Equal(t, &record.Disruptions{Kills: 5, LeaderKills: 3, Partitions: 2, Elections: 1,
		Failovers: map[int64]int{100: 1, 130: 1}},
		countDisruptions(e, all, r))
}

func TestFailoversWithinOtherFaultsAreTimed(t *testing.T) {
	const s = time.Second
	e := record.Evidence{Timeline: record.Timeline{Load: s, Quiet: 60 * s}, Stalls: []record.Span{{To: s}, {To: 3 * s}},
		Observations: []record.Observation{{Node: "n1", Role: "leader", Term: 1}, {Node: "n2"}, {Node: "n3"},
			{Node: "n1", Time: 11 * s}, {Node: "n2", Time: 11 * s, Role: "leader", Term: 2},
			{Node: "n2", Time: 22 * s}, {Node: "n3", Time: 22 * s, Role: "leader", Term: 3},
			{Node: "n3", Time: 39 * s}, {Node: "n1", Time: 39 * s, Role: "leader", Term: 4}}}
	for _, at := range []time.Duration{11 * s, 22 * s, 39 * s} {
		e.Ops = append(e.Ops, history.Op{F: history.Write, Invoke: at, Return: at, Outcome: history.OK})
	}
	part := func(from, to time.Duration, node string) actions.Action {
		return actions.Action{Within: "script", Nodes: []string{node}, Begun: from, From: from, To: to, Proven: true}
	}
	kill := func(from, to time.Duration, node string) actions.Action {
		a := part(from, to, node)
		a.Killed = a.Nodes
		return a
	}
	stall := part(20*s, 25*s, "n2")
	withoutMajority := []actions.Action{kill(30*s, 38*s, "n3"), kill(31*s, 38*s, "n2")}
	d := countDisruptions(e, append([]actions.Action{kill(10*s, 15*s, "n1"), stall}, withoutMajority...), checker.Report{})
	require.Equal(t, &record.Disruptions{Kills: 3, LeaderKills: 2, Elections: 3,
		Failovers: map[int64]int{1000: 1, 2000: 1}, Stalled: 4 * s, LongestStall: 3 * s}, d)
}
