package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/workload"
)

type noticeLog []workload.Notice

func (l *noticeLog) Notify(_ time.Duration, n workload.Notice) { *l = append(*l, n) }

// A system file's client reports roles but no terms.
func TestClientsLearnOfLeadersThatReportNoTerm(t *testing.T) {
	var log noticeLog
	l := &notifier{now: newFakeWorld().Now, listener: &log}
	var elected []string
	for _, claimants := range [][]string{{"n1"}, {"n1"}, {"n1", "n2"}, {"n1", "n2"}, nil, {"n2"}, {"n2", "n3"}, {"n2"}} {
		round := []record.Observation{{Node: "n4", Role: "follower"}}
		for _, node := range claimants {
			round = append(round, record.Observation{Node: node, Role: roleLeader})
		}
		l.notifyLeader(round)
	}
	for _, n := range log {
		require.Equal(t, workload.LeaderElected, n.Kind)
		elected = append(elected, n.Nodes...)
	}
	require.Equal(t, []string{"n1", "n2", "n2", "n3", "n2"}, elected)
}

// Catches a second leader of which the clients do not learn, also if it appeared before they began.
func TestClientsLearnOfAllLeaders(t *testing.T) {
	var log noticeLog
	l := &notifier{now: newFakeWorld().Now}
	round := []record.Observation{{Node: "n1", Role: roleLeader}, {Node: "n2", Role: roleLeader},
		{Node: "n3", Role: roleLeader, Of: []string{"shard"}}}
	l.notifyLeaders(round)
	l.listener = &log
	for _, round := range [][]record.Observation{round, round, round[1:]} {
		l.notifyLeaders(round)
	}
	require.Equal(t, noticeLog{{Kind: workload.LeadersChanged, Nodes: []string{"n1", "n2"}},
		{Kind: workload.LeadersChanged, Nodes: []string{"n2"}}}, log)
}
