package runner

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/cluster"
)

func follower(node, leader string, term, applied uint64) record.Observation {
	return record.Observation{Node: node, Role: "follower", Term: term, Leader: leader, Commit: applied, Applied: applied}
}

func leading(node string, term, applied uint64) record.Observation {
	o := follower(node, node, term, applied)
	o.Role = roleLeader
	o.Reigns = []record.Leadership{{Term: term}}
	return o
}

func leadingShard(node string, shards ...string) record.Observation {
	return record.Observation{Node: node, Role: roleLeader, Leader: node, Of: shards}
}

// Catches a cluster that is considered settled too early. Each of these states can invalidate a run.
func TestDisagreement(t *testing.T) {
	for _, test := range []struct {
		name              string
		round             []record.Observation
		disagreement, lag string
	}{
		{"quiet", []record.Observation{leading("n1", 3, 9), follower("n2", "n1", 3, 9)}, "", ""},
		{"nobody asked", nil, "no node has been queried yet", "no node has been queried yet"},
		{"one does not respond", []record.Observation{leading("n1", 3, 9), {Node: "n2", Error: "refused"}},
			"n2 does not respond: refused", "n2 does not respond: refused"},
		{"one knows no leader", []record.Observation{leading("n1", 3, 9), follower("n2", "", 3, 9)},
			"n2 knows no leader in term 3", "n2 knows no leader in term 3"},
		{"an old leader", []record.Observation{leading("n1", 3, 9), leading("n2", 4, 9)},
			"n1 follows n1 in term 3, but n2 follows n2 in term 4", "n1 follows n1 in term 3, but n2 follows n2 in term 4"},
		{"a leader that does not know", []record.Observation{follower("n1", "n1", 3, 9), follower("n2", "n1", 3, 9)},
			"all nodes follow n1, which is not the leader", "all nodes follow n1, which is not the leader"},
		{"one is behind", []record.Observation{leading("n1", 3, 9), follower("n2", "n1", 3, 8)},
			"", "n2 has applied 8 of 9 entries"},
		{"a leader for each part", []record.Observation{leadingShard("n1", "a", "b"), leadingShard("n2", "c"),
			follower("n3", "n2", 0, 0)}, "", ""},
		{"two leaders of a part", []record.Observation{leadingShard("n1", "a", "b"), leadingShard("n2", "b")},
			"n1 and n2 lead b", "n1 and n2 lead b"},
		{"a part without a leader", []record.Observation{leadingShard("n1", "a"), follower("n2", "", 0, 0)},
			"n2 does not follow a current leader", "n2 does not follow a current leader"},
	} {
		t.Run(test.name, func(t *testing.T) {
			require.Equal(t, test.disagreement, disagreement(test.round).text)
			c := rollCall{roles: true, catchUp: true, together: true, present: map[string]bool{}}
			require.Equal(t, test.lag, c.take(test.round).text)
		})
	}
}

// Catches a term of leadership between two polls that goes unrecorded, a change that is recorded twice, and log growth
// that is treated as a change.
func TestMonitor(t *testing.T) {
	m := newMonitor()
	news, reigns := m.saw([]record.Observation{leading("n1", 1, 1), follower("n2", "n1", 1, 1)})
	require.Len(t, news, 2)
	require.Equal(t, []Leadership{{Node: "n1", Term: 1}}, reigns)

	news, reigns = m.saw([]record.Observation{leading("n1", 1, 5), follower("n2", "n1", 1, 5)})
	require.Empty(t, news)
	require.Empty(t, reigns)

	for _, change := range []func(*record.Observation){
		func(o *record.Observation) { o.Vote = "n1" },
		func(o *record.Observation) { o.Unsaved = true },
		func(o *record.Observation) { o.Unsaved = false }, // only now must the node remember its vote
	} {
		o := m.last["n2"]
		change(&o)
		news, _ = m.saw([]record.Observation{leading("n1", 1, 5), o})
		require.Equal(t, []record.Observation{o}, news)
	}

	back := leading("n2", 4, 6)
	back.Reigns = []record.Leadership{{Term: 2, Over: true}, {Term: 4}}
	news, reigns = m.saw([]record.Observation{{Node: "n1", Error: "refused"}, back})
	require.Len(t, news, 2)
	require.Equal(t, []Leadership{{Node: "n2", Term: 2}, {Node: "n2", Term: 4}}, reigns)
	node, term := m.leader()
	require.Equal(t, "n2", node)
	require.EqualValues(t, 4, term)

	news, _ = m.saw([]record.Observation{{Node: "n1", Error: "timeout"}, back})
	require.Empty(t, news, "silence stays silence, whatever its reason")
	m.forget()
	node, _ = m.leader()
	require.Equal(t, "n2", node, "a person still sees who leads")
	news, reigns = m.saw([]record.Observation{{Node: "n1", Error: "timeout"}, back})
	require.Len(t, news, 2)
	require.Empty(t, reigns)
}

// Catches leaders in the wrong order during a partition.
func TestLeaders(t *testing.T) {
	require.Equal(t, []string{"n3", "n1"},
		leaders([]record.Observation{leading("n1", 5, 1), follower("n2", "n1", 5, 1), leading("n3", 4, 1)}))
}

// Catches a part of the cluster whose leader is never hit, and a fault that switches to another part while it is
// active.
func TestFaultsRotateThroughShards(t *testing.T) {
	round := []record.Observation{leadingShard("n1", "a", "c"), leadingShard("n2", "b"), follower("n3", "n2", 0, 0)}
	w := newRealtime(t.Context(), threeNodes{}, time.Second, nil,
		func(_ context.Context, n cluster.Node) record.Observation {
			return round[slices.IndexFunc(round, func(o record.Observation) bool { return o.Node == n.ID })]
		})
	defer w.Close()
	var views []*shardView
	for turn, want := range []string{"n1", "n2", "n1", "n1"} {
		views = append(views, &shardView{realtime: w, turn: turn})
		require.Equal(t, []string{want}, views[turn].Leaders(t.Context()))
	}
	require.Equal(t, "b", views[1].Shard())
	round[1], round[2] = follower("n2", "n3", 0, 0), leadingShard("n3", "b")
	require.Equal(t, []string{"n3"}, views[1].Leaders(t.Context()))
	round[2] = follower("n3", "n1", 0, 0)
	require.Empty(t, views[1].Leaders(t.Context()), "nobody leads its part")

	round = []record.Observation{leading("n1", 5, 1), follower("n2", "n1", 5, 1), leading("n3", 4, 1)}
	whole := &shardView{realtime: w, turn: 1}
	require.Equal(t, []string{"n3", "n1"}, whole.Leaders(t.Context()))
	require.Empty(t, whole.Shard())
}

type threeNodes struct{ fakeCluster }

func (threeNodes) Nodes() []cluster.Node { return []cluster.Node{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}} }

// Catches a leader that has left the cluster and is still shown as its leader.
func TestARemovedNodeIsNotALeader(t *testing.T) {
	m := newMonitor()
	m.saw([]record.Observation{leading("n1", 3, 9), follower("n2", "n1", 3, 9)})
	m.saw([]record.Observation{follower("n2", "", 3, 9)})
	node, _ := m.leader()
	require.Empty(t, node)
	news, _ := m.saw([]record.Observation{leading("n1", 3, 9), follower("n2", "", 3, 9)})
	require.Len(t, news, 1, "what it says when it is back is news")
}

// Catches replicas that differ only for a while, between two changes of role, and are never recorded.
func TestMonitorRecordsTheInstallationOfASnapshot(t *testing.T) {
	m := newMonitor()
	see := func(first, last uint64) []record.Observation {
		leader, behind := leading("n1", 1, 900), follower("n2", "n1", 1, last)
		leader.FirstIndex, leader.LastIndex = 800, 900
		behind.FirstIndex, behind.LastIndex = first, last
		news, _ := m.saw([]record.Observation{leader, behind})
		return news
	}
	require.Len(t, see(1, 100), 2)
	news := see(850, 900)
	require.Len(t, news, 1)
	require.True(t, news[0].Restored)
	require.Empty(t, see(850, 900))
}

func TestMonitorRecordsDivergentReplicasOnce(t *testing.T) {
	m := newMonitor()
	see := func(index1 uint64, hash1 record.StateHash, index2 uint64, hash2 record.StateHash) []record.Observation {
		first, second := leading("n1", 1, index1), follower("n2", "n1", 1, index2)
		first.State, second.State = hash1, hash2
		news, _ := m.saw([]record.Observation{first, second})
		return news
	}
	require.Len(t, see(1, "10", 1, "10"), 2)
	require.Empty(t, see(2, "20", 2, "20"))
	require.Empty(t, see(4, "40", 3, "30"), "a follower may lag")
	require.Empty(t, see(5, "50", 5, ""), "a node may omit its hash")
	require.Len(t, raftstate.States(see(6, "60", 6, "61")).Broken, 1)
	require.Empty(t, see(7, "70", 7, "71"))
}
