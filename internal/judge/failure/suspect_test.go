package failure

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/history/membership"
)

func TestASuspectNamesEmptiedFilesFirst(t *testing.T) {
	kill := injected(1, "kill-all", 1, 2, "n1")
	lost := kill[0].Processes["n1"].Lost
	for i := range cluster.MaxLostFiles + 1 {
		lost.AddFile(cluster.LostFile{Path: fmt.Sprint(i, ".trace"), Outcome: cluster.FileTruncated})
	}
	for _, name := range []string{"a", "b", "c", "snapshot"} {
		lost.AddFile(cluster.LostFile{Path: name, Outcome: cluster.FileEmptied})
	}
	found := groupSentences([]record.Reason{exited("n1", "fatal: bad JSON", 3)}, Run{Members: members, Events: kill})
	require.Regexp(t, "on n1, (`\\w+` is now empty, ){4}and 13 more changes", found[0].Suspects[0].Text)
}

func TestAKillThatOnlyTriggersACrashPointIsASuspect(t *testing.T) {
	search := injected(2, "crash-points", 16, 18, "n2")
	search[0].TriggerKills, search[0].Untested = []string{"n1"}, "no crash point was reached"
	found := groupSentences([]record.Reason{exited("n1", "fatal: bad JSON", 18.5)},
		Run{Members: members, Events: events(injected(1, "kill-all", 10, 11, "n1"), search)})
	require.Equal(t, 2, found[0].Suspects[0].ID)
	require.Equal(t, PowerLoss, found[0].Cause)
}

// Catches a suspect that spans the whole hang, and that lists the retries instead of the steps which led to it.
func TestTheSuspectOfAMembershipHangEndsWhereTheHangBegan(t *testing.T) {
	changes := injected(1, "change-roles", 1, 60, "n1")
	changes[1].Membership = &membership.History{Version: 1, Requests: []membership.Request{
		{Op: membership.Add, Member: "n4", Invoke: seconds(5), Return: seconds(6), Result: membership.OK},
		{Op: membership.Remove, Member: "n2", Invoke: seconds(10), Return: seconds(11), Result: membership.Unknown},
		{Op: membership.Remove, Member: "n3", Invoke: seconds(50), Return: seconds(51), Result: membership.Unknown}}}
	hang := record.Anomaly{Kind: record.AnomalyUnfinishedChange, Since: seconds(10)}
	failures := groupSentences([]record.Reason{hang.Reason(record.Unavailable, "No change finished.")}, Run{Events: changes})
	text := failures[0].Suspects[0].Text
	require.Contains(t, text, "from 1.0s until changes began to hang at 10.0s")
	require.Contains(t, text, "add n4")
	require.NotContains(t, text, "remove n3")
}
