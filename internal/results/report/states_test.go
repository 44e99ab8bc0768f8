package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history/membership"
	"coup/internal/judge/actions"
)

// Catches an isolated node that seems to know the leader, which coup has learned from another.
func TestARoleIsOnlyWhatItsNodeReported(t *testing.T) {
	roles := roleStates([]record.Observation{{Node: "n1", Role: "follower", Term: 4, Leader: "n3"}})
	require.Equal(t, "follower in term 4", roles[0].Text)
}

func TestAKilledNodeIsDownUntilItHasRestarted(t *testing.T) {
	kill := actions.Action{Killed: []string{"n1"}, From: 1, To: 2, Cleared: 9}
	require.EqualValues(t, 9, downtimes(record.Evidence{}, []actions.Action{kill})[0].To)
}

// Catches a disagreement between two nodes that looks like a member that was added again.
func TestAChangeOfMembershipNamesItsSource(t *testing.T) {
	voter := membership.Config{Voters: []string{"n4"}}
	h := &membership.History{Initial: voter, Requests: []membership.Request{
		{Op: membership.Remove, Member: "n4", Node: "n2", Result: membership.OK, Return: 1},
		{Op: membership.List, Node: "n1", Listed: &voter, Return: 2},
		{Op: membership.List, Node: "n3", Listed: &voter, Return: 3}}}
	var texts []string
	for _, s := range memberStates([]record.Fault{{Membership: h}}, voter.Voters) {
		texts = append(texts, s.Text)
	}
	require.Equal(t, []string{"voter", "not a member, as listed by n2", "voter, as listed by n1"}, texts)
}

// Catches a canceled replacement that is drawn as if the new node had voted and the old one had left.
func TestADeferredChangeIsDrawnOnlyAsAPromise(t *testing.T) {
	voters := membership.Config{Voters: []string{"n1"}}
	h := &membership.History{Initial: voters, Requests: []membership.Request{
		{Op: membership.Add, Member: "n4", Node: "n2", Result: membership.OK, Return: 1, Deferred: true},
		{Op: membership.Remove, Member: "n1", Node: "n2", Result: membership.OK, Return: 1, Deferred: true, Continued: true},
		{Op: membership.Remove, Member: "n4", Node: "n2", Result: membership.OK, Return: 2},
		{Op: membership.List, Node: "n3", Listed: &voters, Return: 3}}}
	drawn := map[string][]string{}
	for _, s := range memberStates([]record.Fault{{Membership: h}}, []string{"n1", "n4"}) {
		drawn[s.Node] = append(drawn[s.Node], s.Class+": "+s.Text)
	}
	require.Equal(t, map[string][]string{
		"n1": {"voter: voter", "voter: to be removed, as listed by n2", "voter: voter, as listed by n3"},
		"n4": {"outsider: not a member", "outsider: to become a voter, as listed by n2", "outsider: not a member, as listed by n2"},
	}, drawn)
}

func TestAMemberThatWasAddedForAQuorumTestIsAVoter(t *testing.T) {
	grow := record.Fault{From: 3, Voters: []string{"n4"}, QuorumVoters: []string{"n4", "n5"},
		Isolation: record.Span{From: 1, To: 2}}
	require.Equal(t, []state{{"n5", "voter", "voter", 1, 3}, {"n5", "outsider", "not a member", 3, record.Never}},
		memberStates([]record.Fault{grow}, []string{"n5"}))
}

func TestAStoppedSpareNodeIsNotDrawnAsUnresponsive(t *testing.T) {
	roles := []state{{"n1", "silent", "no response", 1, 9}, {"n4", "silent", "no response", 1, 9}}
	members := []state{{"n4", "outsider", "learner", 0, 2}, {"n4", "outsider", absent, 2, 7}}
	require.Equal(t, []state{roles[0], {"n4", "silent", "no response", 1, 2}, {"n4", "outsider", "not in use", 2, 7},
		{"n4", "silent", "no response", 7, 9}}, withStoppedSpares(roles, members))
}
