package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
)

func TestTheOnlyNodeThatAcceptsWritesLeads(t *testing.T) {
	now := time.Unix(100, 0)
	w := &soleWriter{}
	send := func(node string, result history.Type) {
		for range leaderStreak {
			w.add(node, now, history.Event{Type: result})
		}
	}
	send("n2", history.OK)
	send("n1", history.Fail)
	require.Empty(t, w.leaders(now, 3), "n3 may accept writes too")
	send("n3", history.Info)
	require.Equal(t, []string{"n2"}, w.leaders(now, 3))
	require.Empty(t, w.leaders(now.Add(2*leaderAge), 3))
	w.disturb(now)
	require.Empty(t, w.leaders(now, 3))
	send("n3", history.OK)
	require.Equal(t, []string{"n3"}, w.leaders(now, 3))

	w = &soleWriter{}
	send("n1", history.OK)
	send("n2", history.OK)
	send("n3", history.Fail)
	require.Empty(t, w.leaders(now, 3), "a follower forwards writes")

	w = &soleWriter{}
	for _, asked := range []string{"n1", "n2", "n3"} {
		w.add(asked, now, history.Event{Type: history.OK, Node: "n2"})
	}
	require.Equal(t, []string{"n2"}, w.leaders(now, 3), "the followers redirect")
}

func TestTheStatusTimeoutGrowsOnlyForAWorkingNode(t *testing.T) {
	var s statusTimeout
	asked := time.Unix(100, 0)
	s.accepted("paused", asked.Add(-time.Second))
	s.accepted("slow", asked.Add(time.Second))
	timeOut := func(node string, times int) time.Duration {
		for range times {
			s.record(node, asked, s.get(cluster.Traits{}), true)
		}
		return s.get(cluster.Traits{})
	}
	require.Equal(t, observeTimeout, timeOut("paused", 9))
	require.Equal(t, observeTimeout, timeOut("slow", 1))
	require.Empty(t, s.diagnosis())
	require.Equal(t, 2*observeTimeout, timeOut("slow", 1))
	require.Equal(t, maxObserveTimeout, timeOut("slow", 9))
	require.Contains(t, s.diagnosis(), "role of slow timed out")
}
