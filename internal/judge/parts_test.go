package judge

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge/actions"
	"coup/nemesis"
	"coup/nemesis/player"
)

func TestAnActionOfARoundIsNeitherSkippedNorTested(t *testing.T) {
	s := &record.Scope{Skipped: []record.SkippedFault{{Fault: "split"}, {Fault: "kill-node"}}}
	noteParts(s, []actions.Action{{Name: "split", Within: "combination", Proven: true},
		{Name: "kill-node", Within: "combination"}})
	require.Equal(t, []record.SkippedFault{{Fault: "kill-node"}}, s.Skipped)
	require.Empty(t, s.Injected)
	require.Contains(t, s.Notes[0], "split")
}

func TestHeldMessagesAreAnActionOnTheirReceiver(t *testing.T) {
	held := nemesis.Event{Fault: player.CombinationFault, Phase: nemesis.Install,
		Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{"n2"},
			Connections: &nemesis.Connections{Catches: []cluster.Catch{{From: "n3", To: "n1"}}}}}
	var round record.Fault
	addActions(&round, []nemesis.ScriptAction{{Name: nemesis.HoldMessages, Install: held}})
	require.Equal(t, "[hold-messages n1 (some connections n3 → n1)]",
		fmt.Sprint(actions.Of(record.Evidence{Faults: []record.Fault{round}})))
}

func TestAScopeMentionsAKillAlthoughItsClassIsUntested(t *testing.T) {
	s := &record.Scope{UntestedClasses: []string{nemesis.ClassProcess}}
	noteParts(s, []actions.Action{{Name: "kill-node", Within: "combination", Proven: true, Killed: []string{"n1"}}})
	require.Equal(t, []string{"Injected as parts of other faults: kill-node."}, s.Notes)
}
