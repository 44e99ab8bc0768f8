package actions

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history/membership"
)

func TestEveryKindOfFaultBecomesActionsOnNodes(t *testing.T) {
	round := record.Fault{Name: "combination", Targets: []string{"n2"}, Actions: []record.Fault{
		{Action: "kill-node", Attempt: record.Installed, Targets: []string{"n1"}, Begun: 1},
		{Action: "split", Attempt: record.Installed, Targets: []string{"n3"}, Begun: 3, Severs: true,
			Cut: []record.Link{{From: "n3", To: "n1"}, {From: "n1", To: "n3"}, {From: "n3", To: "n2"}}},
	}}
	reconfiguration := record.Fault{Cleared: 20, Membership: &membership.History{
		Requests: []membership.Request{{Op: membership.List},
			{Op: membership.Remove, Member: "n3", Node: "n1", Invoke: 4, Result: membership.OK}},
		Failures: []membership.Failure{{Kind: "paused", Node: "n1", Start: 5, End: 6}},
	}}
	call := record.MaintenanceCall{From: 2, Operation: "compact", Node: "n2", Succeeded: true}
	all := Of(record.Evidence{
		Faults: []record.Fault{round, reconfiguration, {Attempt: record.Skipped},
			{Routine: true, Maintenance: []record.MaintenanceCall{call, call}}},
		Observations: []record.Observation{{Node: "n1", Asked: 7, Time: 8, Error: "timeout"}, {Node: "n1", Asked: 8, Time: 9}},
	})
	require.Equal(t, "[kill-node n1 compact n2 (ok) split n3 (cuts n3 ↔ n1, n3 → n2) remove n3 (sent to n1: ok) "+
		"pause n1 (leader n1 paused)]", fmt.Sprint(all))
	require.EqualValues(t, 9, all[4].To)
}

func TestALeaderFailureEndsWhenItWasHealed(t *testing.T) {
	h := &membership.History{Failures: []membership.Failure{{Kind: "killed", Node: "n1", End: 6, Healing: 7, Healed: 8}}}
	a := Of(record.Evidence{Faults: []record.Fault{{Cleared: 20, Membership: h}}})[0]
	require.Equal(t, record.Span{From: 7, To: 8}, record.Span{From: a.To, To: a.Cleared})
	require.False(t, a.EndUnknown)
}

func TestTheKillOfARaceIsOneAction(t *testing.T) {
	race := record.Fault{Name: "concurrent-reconfig",
		Membership: &membership.History{Failures: []membership.Failure{{Kind: "killed", Node: "n1", Healed: 8}}},
		Parts:      []record.Fault{{Action: "kill-node", Attempt: record.Installed, Targets: []string{"n1"}}}}
	require.Equal(t, "[kill-node n1]", fmt.Sprint(Of(record.Evidence{Faults: []record.Fault{race}})))
}

func TestAnUpgradeLastsBetweenItsRestarts(t *testing.T) {
	upgrade := record.Fault{Name: "rolling-upgrade", Attempt: record.Installed,
		Journal: []record.Fault{{Action: "terminate", Attempt: record.Installed, Targets: []string{"n1"}, Begun: 1}}}
	require.Equal(t, "[rolling-upgrade terminate n1]", fmt.Sprint(Of(record.Evidence{Faults: []record.Fault{upgrade}})))
}

func TestThePartitionsAroundALeaderFailureAreActions(t *testing.T) {
	h := &membership.History{Failures: []membership.Failure{{Kind: "killed", Node: "n1", Start: 2, Healing: 7, Healed: 8,
		Cut: membership.Cut{Side: "n1 n2", Start: 1, End: 4, Favored: "n2"}}}}
	var got []string
	for _, a := range Of(record.Evidence{Faults: []record.Fault{{Membership: h}},
		Observations: []record.Observation{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}}}) {
		got = append(got, fmt.Sprintf("%s %d-%d %s", a.Title(), a.Begun, a.To, describeLinks(a.Links)))
	}
	require.Equal(t, []string{"partition n1 n2 1-4 n3 ↔ n1 n2", "kill n1 2-7 ", "star-partition n2 4-7 n1 ↔ n3"}, got)
}

func TestAPartitionWithoutTargetsActsOnItsSmallerSide(t *testing.T) {
	nodes := []string{"n1", "n2", "n3", "n4", "n5"}
	split := record.Fault{Action: "split", Attempt: record.Installed, Severs: true, Cut: between(nodes[3:], nodes)}
	all := Of(record.Evidence{Faults: []record.Fault{{Actions: []record.Fault{split}}}})
	require.Equal(t, "[split n4 n5 (cuts n4 ↔ n1 n2 n3, n5 ↔ n1 n2 n3)]", fmt.Sprint(all))
}

// Catches a partition that is shown only by its last stage, in which the target may be connected.
func TestAPartitionInStagesNamesAllItsLinks(t *testing.T) {
	nodes := []string{"n1", "n2", "n3"}
	staged := record.Fault{Name: "deposed-candidate", Attempt: record.Installed, Targets: nodes[1:2], Severs: true,
		Cut: between(nodes[2:], nodes), CutAtTimes: between(nodes[:1], nodes[:2])}
	a := Of(record.Evidence{Faults: []record.Fault{staged}})[0]
	require.Equal(t, "deposed-candidate n2 (cuts n3 ↔ n1 n2; at times also n1 ↔ n2)", a.String())
	require.Len(t, a.LinksAtTimes, 2)
	require.True(t, a.Isolates("n3"))
	require.False(t, a.Isolates("n1"))
}

func TestThePartitionThatTestsAMembershipChangeIsAnAction(t *testing.T) {
	e := record.Evidence{Observations: []record.Observation{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}, {Node: "n4"}},
		Faults: []record.Fault{{Name: "replace", Attempt: record.Installed, Targets: []string{"n2"},
			Isolation: record.Span{From: 2, To: 3}}}}
	all := Of(e)
	require.Equal(t, "[replace n2 quorum-test (isolates some nodes; which ones was not recorded)]", fmt.Sprint(all))
	require.Len(t, all[1].Links, 12)
	require.False(t, all[1].Severs)

	e.Faults[0].QuorumVoters = []string{"n1", "n3", "n4"}
	e.Faults[0].QuorumConnected = []string{"n3", "n4"}
	test := Of(e)[1]
	require.Equal(t, "quorum-test n1 (isolates all but n3 n4, with the voters n1 n3 n4)", test.String())
	require.Equal(t, "n1 ↔ n2 n3 n4, n2 ↔ n3 n4", describeLinks(test.Links))
	require.True(t, test.Severs)
}

func TestAHeldMembershipChangeIsAnActionBesideItsRequests(t *testing.T) {
	h := &membership.History{Requests: []membership.Request{{Op: membership.Remove, Member: "n3", Invoke: 1}}}
	for name, want := range map[string][]string{"shrink": {"shrink", "remove"}, "concurrent-reconfig": {"remove"},
		"change-roles": {"remove"}} {
		var got []string
		for _, a := range Of(record.Evidence{Faults: []record.Fault{{Name: name, Membership: h}}}) {
			got = append(got, a.Name)
		}
		require.Equal(t, want, got)
	}
}
