package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/nemesis"
	"coup/workload"
)

type noticeLog []workload.Notice

func (l *noticeLog) Notify(_ time.Duration, n workload.Notice) { *l = append(*l, n) }

// A system file's client reports roles but no terms.
func TestClientsLearnOfLeadersThatReportNoTerm(t *testing.T) {
	var log noticeLog
	l := &loop{world: newFakeWorld(), listener: &log}
	var elected []string
	for _, claimants := range [][]string{{"n1"}, {"n1"}, {"n1", "n2"}, {"n1", "n2"}, nil, {"n2"}, {"n2", "n3"}, {"n2"}} {
		round := []checker.Observation{{Node: "n4", Role: "follower"}}
		for _, node := range claimants {
			round = append(round, checker.Observation{Node: node, Role: roleLeader})
		}
		l.notifyLeader(round)
	}
	for _, n := range log {
		require.Equal(t, workload.LeaderElected, n.Kind)
		elected = append(elected, n.Nodes...)
	}
	require.Equal(t, []string{"n1", "n2", "n2", "n3", "n2"}, elected)
}

// Catches a focus that lasts as long as the outage does, which would make a slow cluster look unavailable.
func TestAFocusEndsSoonAfterHealingOrAtItsLimit(t *testing.T) {
	for _, healed := range []bool{true, false} {
		var log noticeLog
		world := newFakeWorld()
		a := &adaptive{loop: &loop{world: world, listener: &log}, failover: time.Second}
		a.injecting(nemesis.Planned{Fault: "deposed-candidate", Brief: true})
		end := focusFailovers * time.Second
		if healed {
			a.healed(nemesis.Event{End: time.Second})
			end = time.Second + focusAfterHealing
		}
		a.limitFocus(end - 1)
		require.Equal(t, noticeLog{{Kind: workload.FocusBegan}}, log)
		a.limitFocus(end)
		require.Equal(t, noticeLog{{Kind: workload.FocusBegan}, {Kind: workload.FocusEnded}}, log)
	}
}
