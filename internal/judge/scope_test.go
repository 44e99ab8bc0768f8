package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
)

func TestFaultsThatReachedOnlyClientsAreNamed(t *testing.T) {
	reset := func(fault, from string, worked bool) nemesis.Event {
		return nemesis.Event{Fault: fault, Connections: &nemesis.Connections{
			Catches: []cluster.Catch{{Action: cluster.Reset, From: from, To: "n1", SenderGone: worked}}}}
	}
	require.Equal(t, []string{"b"}, reachedOnlyClients([]nemesis.Event{reset("a", cluster.Clients, true),
		reset("a", "n2", true), reset("b", cluster.Clients, true), reset("b", "n2", false)}))
}

func TestNotesOfTheScheduleApplyOnlyToTheFirstCluster(t *testing.T) {
	first := checker.Report{Scope: &record.Scope{Injected: []string{"a"}, Notes: []string{"A limit."}}}
	record.AddNotes(first.Scope, record.NoteSchedule, "It missed b.")
	with := func(faults ...string) []string {
		return Supplemented(first, &record.Scope{Injected: faults}, nil).Scope.Notes
	}
	require.Equal(t, []string{"A limit.", "First cluster: It missed b."}, with("a", "b"))
	require.Equal(t, first.Scope.Notes, with("a"))
}
