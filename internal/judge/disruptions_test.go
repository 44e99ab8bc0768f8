package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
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
	require.Equal(t, &record.Disruptions{Kills: 5, LeaderKills: 3, Partitions: 2,
		Failovers: map[int64]int{100: 1, 130: 1}},
		countDisruptions(e, all, r))
}
