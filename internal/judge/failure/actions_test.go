package failure

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
	"coup/history"
	"coup/internal/faultspec"
	"coup/internal/judge/actions"
	"coup/nemesis"
	"coup/nemesis/player"
)

// steeredRound aims at n2, partitions n3 from 2 s to 4 s, and kills n1 from 8 s to 9 s.
func steeredRound() []nemesis.Event {
	action := func(fault string, from, to time.Duration, o nemesis.Outcome) nemesis.ScriptAction {
		o.Result = nemesis.ResultInstalled
		return nemesis.ScriptAction{Summarized: true,
			Install: nemesis.Event{Fault: fault, Phase: nemesis.Install, Start: from, End: from, Outcome: o},
			Heal: nemesis.Event{Fault: fault, Phase: nemesis.Heal, Start: to, End: to,
				Outcome: nemesis.Outcome{Result: nemesis.ResultHealed}}}
	}
	killed := map[string]cluster.ProcessState{"n1": {State: "dead"}}
	round := &nemesis.Combination{Summary: &nemesis.ActionSummary{Killed: killed}, Actions: []nemesis.ScriptAction{
		action("split", 2*time.Second, 4*time.Second, nemesis.Outcome{Targets: []string{"n3"}}),
		action("kill-node", 8*time.Second, 9*time.Second, nemesis.Outcome{Targets: []string{"n1"}, Processes: killed})}}
	whole := action(player.CombinationFault, time.Second, 10*time.Second, nemesis.Outcome{Targets: []string{"n2"}})
	whole.Heal.Combination = round
	return []nemesis.Event{whole.Install, whole.Heal}
}

func TestTheSuspectInARoundIsTheActionOnTheNode(t *testing.T) {
	faults := joinFaults(steeredRound())
	for node, want := range map[string]string{
		"n1": "n1 was killed at 8.0s (kill-node, in combination).",
		"n3": "n3 was partitioned from other nodes from 2.0s to 4.0s (split, in combination).",
	} {
		s := &symptom{nodes: []string{node}, since: 3 * time.Second, at: 9 * time.Second}
		s.Anomaly = new(record.Anomaly)
		s.rank(faults)
		require.Equal(t, want, s.suspect().describe(s).Text)
		v := checker.Variant{Signature: staleValue, Cause: s.cause(faults), CauseAlias: s.causeAlias(faults)}
		require.True(t, hasVariant(checker.KnownFailure{Signature: staleValue, Causes: []string{Kill}}, v),
			"an entry of an earlier release")
		require.False(t, hasVariant(checker.KnownFailure{Signature: staleValue, Causes: []string{Pause}}, v))
	}
}

// Catches quotes that are located by the beginning of the round, which all its actions share.
func TestASuspectInARoundQuotesTheLinesThatFollowedIt(t *testing.T) {
	dir := t.TempDir()
	logs := Logs{Dir: os.DirFS(dir), Clock: time.Unix(1e9, 0),
		Sizes: map[int]map[string]int64{0: {"nodes/n3/" + nodelog.StreamFile: 0}}}
	w, err := nodelog.Open(filepath.Join(dir, "nodes/n3"), "logs/file-server.log", 1)
	require.NoError(t, err)
	for i, line := range []string{"error: early\n", "error: no quorum\n", "error: late\n"} {
		require.NoError(t, w.Add(logs.Clock.Add(time.Duration(1+4*i)*time.Second), []byte(line)))
	}
	require.NoError(t, w.Close())
	faults := joinFaults(steeredRound())
	require.Equal(t, []string{"n3: error: no quorum"}, logs.unusual(faults[0], &symptom{at: 6 * time.Second}, faults))
}

func TestMaintenanceWithoutAResponseCanBeASuspect(t *testing.T) {
	for outcome, unproven := range map[history.Type]bool{history.Info: false, history.Fail: true} {
		install := nemesis.Event{Phase: nemesis.Install, Result: nemesis.ResultIndeterminate,
			Targets: []string{"n1"}, Maintenance: []nemesis.MaintenanceCall{{Node: "n1", Outcome: outcome}}}
		action := actions.InScript(nemesis.ScriptAction{Operation: "compact", Install: install})
		require.Equal(t, unproven, newFault(action).unproven)
	}
}

func TestASuspectSaysOnlyWhatCoupDid(t *testing.T) {
	dead := map[string]cluster.ProcessState{"n2": {State: "dead"}}
	pause := nemesis.Event{Fault: "split-vote", Phase: nemesis.Install, Start: time.Second, End: 2 * time.Second}
	torn := pause
	pause.Outcome = nemesis.Outcome{Targets: []string{"n2"}, Links: []cluster.Link{{From: "n4", To: "n1"}},
		Processes: map[string]cluster.ProcessState{"n2": {State: "paused"}}}
	pause.Effect.Process = faultspec.ProcessPaused
	exited := nemesis.Event{Phase: nemesis.Heal, End: 3 * time.Second, Processes: dead}
	require.Equal(t, "n2 was paused during a partition from 1.0s to 3.0s (split-vote)",
		joinFaults([]nemesis.Event{pause, exited})[0].action(new(symptom)))

	torn.Fault = "torn-write"
	torn.Outcome = nemesis.Outcome{Targets: []string{"n2"}, RestartedFirst: []string{"n2"}, Processes: dead}
	require.Equal(t, "n2 was restarted at 1.0s, and then lost power in the middle of a write by 2.0s (torn-write)",
		joinFaults([]nemesis.Event{torn})[0].action(new(symptom)))
}

// Catches a line of a restarted node that reads like the cause of its earlier crash.
func TestAQuoteSaysThatItFollowedTheSymptom(t *testing.T) {
	dir := t.TempDir()
	logs := Logs{Dir: os.DirFS(dir), Clock: time.Unix(1e9, 0)}
	w, err := nodelog.Open(filepath.Join(dir, "nodes/n3"), "node.log", 1)
	require.NoError(t, err)
	require.NoError(t, w.Add(logs.Clock.Add(3*time.Second), []byte("error: no quorum\n")))
	require.NoError(t, w.Add(logs.Clock.Add(7*time.Second), []byte("error: found a conflict\n")))
	require.NoError(t, w.Close())
	faults := joinFaults(steeredRound())
	require.Equal(t, []string{"n3: error: no quorum", "n3, 4.0s after the symptom: error: found a conflict"},
		logs.unusual(faults[0], &symptom{at: 3 * time.Second}, faults))
}

func TestASuspectNamesItsNodesAndLinks(t *testing.T) {
	text := func(fault string, install, heal nemesis.Outcome) string {
		install.Result = nemesis.ResultInstalled
		return joinFaults([]nemesis.Event{
			{Fault: fault, Phase: nemesis.Install, Start: time.Second, End: 3 * time.Second, Leaders: []string{"n2"},
				Outcome: install},
			{Fault: fault, Phase: nemesis.Heal, End: 4 * time.Second, Outcome: heal},
		})[0].describe(&symptom{Anomaly: new(record.Anomaly)}).Text
	}
	leader := []string{"n2"}
	last := nemesis.Between([]string{"n1", "n2"}, []string{"n3"})
	require.Equal(t, "The network was partitioned from 1.0s to 4.0s (deposed-candidate). The fault cut n3 ↔ n1 n2, "+
		"and at times n1 ↔ n2.", text("deposed-candidate", nemesis.Outcome{Targets: leader, Links: last},
		nemesis.Outcome{Links: append(nemesis.Between([]string{"n1"}, leader), last...)}))
	require.Equal(t, "The membership was changed from 1.0s to 4.0s (remove-leader). The change concerned n2, the "+
		"leader.", text("remove-leader", nemesis.Outcome{Targets: leader}, nemesis.Outcome{}))
	voter := nemesis.Outcome{Targets: []string{"n3"}, Processes: map[string]cluster.ProcessState{"n3": {State: "dead"}}}
	require.Equal(t, "n3 was killed between 1.0s and 3.0s (kill-voters).", text("kill-voters", voter, nemesis.Outcome{}))
}

func TestAnActionOfChangeRolesIsNamedAndKeepsTheFormerCause(t *testing.T) {
	action := func(name, fault string, at time.Duration, o nemesis.Outcome) nemesis.ScriptAction {
		o.Result = nemesis.ResultInstalled
		return nemesis.ScriptAction{Name: name, Heal: nemesis.Event{Phase: nemesis.Heal},
			Install: nemesis.Event{Fault: fault, Phase: nemesis.Install, Start: at, End: at, Outcome: o}}
	}
	faults := joinFaults([]nemesis.Event{
		{Fault: "change-roles", Phase: nemesis.Install, Result: nemesis.ResultInstalled,
			Combination: new(nemesis.Combination)},
		{Fault: "change-roles", Phase: nemesis.Heal, End: 4 * time.Second, Combination: &nemesis.Combination{
			Actions: []nemesis.ScriptAction{
				action(nemesis.ReplaceMember, "combination", time.Second, nemesis.Outcome{Targets: []string{"n2", "n4"}}),
				action("", "split", 2*time.Second, nemesis.Outcome{Targets: []string{"n1"},
					Links: nemesis.Between([]string{"n1"}, []string{"n3"})}),
			}}},
	})
	s := &symptom{Anomaly: new(record.Anomaly), suspects: faults[1:]}
	require.Equal(t, "n2 was replaced with n4 at 1.0s (replace-member, in change-roles).", faults[0].describe(s).Text)
	require.Equal(t, Partition, s.cause(faults))
	require.Equal(t, membershipChange, s.causeAlias(faults))
}
