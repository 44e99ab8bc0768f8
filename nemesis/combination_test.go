package nemesis

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestConditionsAreSpelledInOneOrder(t *testing.T) {
	set, err := ParseConditions("in-compact+restarted+lagging")
	require.NoError(t, err)
	require.Equal(t, "lagging+restarted+in-compact", set.String())
	for _, wrong := range []string{"", "lagging+", "laging", "maintenance", "in-", "lagging+lagging", "in-a+in-b"} {
		_, err := ParseConditions(wrong)
		assert.Error(t, err, wrong)
	}
}

func TestAnExcludedFaultIsNotCombined(t *testing.T) {
	for list, want := range map[string][]Condition{
		"default":                     {Lagging, Restarted, Snapshotted, MidElection, HeldRequest, Reconfigured},
		"default,-membership":         {Lagging, Restarted, Snapshotted, MidElection, HeldRequest},
		"default,-kill":               {Lagging, Snapshotted, MidElection},
		"default,-network":            {Restarted, Snapshotted},
		"default,-leader,-disk":       {Lagging, Restarted, HeldRequest, Reconfigured},
		"default,-late-after-restart": {Lagging, Restarted, Snapshotted, MidElection, Reconfigured},
	} {
		faults, err := Parse(list)
		require.NoError(t, err)
		conditions, _ := ConditionsAmong(faults, cluster.Traits{Leader: true})
		assert.Equal(t, want, conditions, list)
	}
}

func TestARecordedCombinationIsReplayedAndReduced(t *testing.T) {
	plan, err := Schedule([]Event{{ID: 1, Fault: CombinationFault, Seed: new(uint64), Phase: Install,
		Outcome: Outcome{Result: ResultInstalled, Combination: &Combination{Requested: "lagging+restarted+in-compact"}}}}, 0, 0)
	require.NoError(t, err)
	f, _ := Find(CombinationFault)
	var reduced []string
	for _, p := range plan[0].FewerConditions() {
		reduced = append(reduced, Spell(f.As(p)))
	}
	require.Equal(t, []string{"combination=restarted+in-compact", "combination=lagging+in-compact",
		"combination=lagging+restarted"}, reduced)
}

func TestOnlyASetThatTheUserHasNamedNeedsAllOfItsConditions(t *testing.T) {
	entry := Planned{Conditions: "lagging+restarted+snapshotted"}
	for list, named := range map[string]bool{CombinationFault: false, CombinationFault + "=" + entry.Conditions: true} {
		faults, err := Parse(list)
		require.NoError(t, err)
		options := faults[0].As(entry).combination
		record := Combination{Requested: entry.Conditions, Peak: 1,
			Observed: []ObservedCondition{{Condition: Lagging}, {Condition: Restarted}}}
		assert.Equal(t, named, record.untested(options.isNamed()) != "", list)
	}
}

func TestLagNeedsAWriteElsewhereAfterThePartition(t *testing.T) {
	c := steering{choices: choices{target: "n1"}, conditionStates: conditionStates{lags: true, laggingAt: time.Second}}
	const before, after = time.Second - 1, time.Second + 1
	for name, test := range map[string]struct {
		nodes []WatchedNode
		lags  bool
	}{
		"a later write":        {[]WatchedNode{{ID: "n1"}, {ID: "n2", Wrote: after}}, true},
		"a lower index":        {[]WatchedNode{{ID: "n1", Applied: 4}, {ID: "n2", Applied: 5, Wrote: after}}, true},
		"the same index":       {[]WatchedNode{{ID: "n1", Applied: 5}, {ID: "n2", Applied: 5, Wrote: after}}, false},
		"an earlier write":     {[]WatchedNode{{ID: "n1"}, {ID: "n2", Wrote: before}}, false},
		"a write at that node": {[]WatchedNode{{ID: "n1", Wrote: after}, {ID: "n2"}}, false},
	} {
		assert.Equal(t, test.lags, c.lag(Watch{Nodes: test.nodes}) != "", name)
	}
}

func TestAnElectionNeedsAVoterThatHasLostItsLeader(t *testing.T) {
	node := func(id, role, leader string) WatchedNode {
		return WatchedNode{ID: id, Asked: time.Second, Responded: true, Role: role, Leader: leader}
	}
	target, leader, voter := node("n1", "follower", "n2"), node("n2", "leader", "n2"), node("n3", "follower", "n2")
	c := steering{choices: choices{target: "n1"}, conditionStates: conditionStates{former: "n2",
		election: allLinks([]string{"n1", "n2", "n3"}), electedAt: Watch{Now: time.Second,
			Nodes: []WatchedNode{target, leader, voter}}}}
	outdated := node("n3", "candidate", "")
	outdated.Asked--
	for name, test := range map[string]struct {
		nodes  []WatchedNode
		elects bool
	}{
		"nothing has changed":     {[]WatchedNode{target, leader, voter}, false},
		"a candidate":             {[]WatchedNode{target, leader, node("n3", "pre-candidate", "")}, true},
		"a voter without leader":  {[]WatchedNode{target, leader, node("n3", "follower", "")}, true},
		"the leader stepped down": {[]WatchedNode{target, node("n2", "follower", ""), voter}, true},
		"only the target":         {[]WatchedNode{node("n1", "candidate", ""), leader, voter}, false},
		"an earlier status":       {[]WatchedNode{target, leader, outdated}, false},
		"no response":             {[]WatchedNode{target, leader, {ID: "n3", Asked: time.Second}}, false},
		"the target has won":      {[]WatchedNode{node("n1", "leader", "n1"), node("n2", "follower", ""), voter}, false},
		"it is over":              {[]WatchedNode{target, node("n2", "follower", ""), node("n3", "leader", "n3")}, false},
	} {
		assert.Equal(t, test.elects, c.leaderless(Watch{Nodes: test.nodes}) != "", name)
	}
}
