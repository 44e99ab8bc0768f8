package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
)

func TestOneLineCountsTheExcuses(t *testing.T) {
	scope := &checker.Scope{ExcuseCounts: map[string]int{"starting": 1, "no-quorum": 2}}
	require.Equal(t, []ScopeLine{{"excused", "2 no-quorum, 1 starting"}}, ScopeLines(scope, true))
}

func TestFaultsThatReachedOnlyClientsAreNamed(t *testing.T) {
	reset := func(fault, from string, worked bool) nemesis.Event {
		return nemesis.Event{Fault: fault, Outcome: nemesis.Outcome{Connections: &nemesis.Connections{
			Catches: []cluster.Catch{{Action: cluster.Reset, Link: cluster.Link{From: from, To: "n1"}, SenderGone: worked}}}}}
	}
	require.Equal(t, []string{"b"}, reachedOnlyClients([]nemesis.Event{reset("a", cluster.Clients, true),
		reset("a", "n2", true), reset("b", cluster.Clients, true), reset("b", "n2", false)}))
}
