package proof

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
)

// Catches an action that counts although the record has no evidence for it, and one that is not undone.
func TestTheActionsOfAScriptNeedEvidence(t *testing.T) {
	link := cluster.Link{From: "n1", To: "n2"}
	probes := func(received int) []cluster.Probe { return []cluster.Probe{{Link: link, Sent: 3, Received: received}} }
	action := func(name, fault string, o nemesis.Outcome) nemesis.ScriptAction {
		o.Result = nemesis.ResultInstalled
		o.Targets = []string{"n1"}
		return nemesis.ScriptAction{Name: name, Install: nemesis.Event{Fault: fault, Phase: nemesis.Install, Outcome: o},
			Heal: nemesis.Event{Fault: fault, Phase: nemesis.Heal, Leaders: []string{"n1"}}}
	}
	for want, damage := range map[string]func(*nemesis.Outcome){
		"":                          func(*nemesis.Outcome) {},
		"no datagram was sent":      func(o *nemesis.Outcome) { o.Combination.Actions[0].Install.Probes = nil },
		"is recorded as blocked":    func(o *nemesis.Outcome) { o.Combination.Actions[0].Install.Probes = probes(3) },
		"is recorded as healed":     func(o *nemesis.Outcome) { o.Probes = probes(0) },
		"no process was inspected":  func(o *nemesis.Outcome) { o.Combination.Actions[1].Install.Processes = nil },
		"n1 was not inspected":      func(o *nemesis.Outcome) { o.Processes = nil },
		"was not seen to lead":      func(o *nemesis.Outcome) { o.Combination.Actions[2].Heal.Leaders = nil },
		"actions were not recorded": func(o *nemesis.Outcome) { o.Combination = nil },
	} {
		install := nemesis.Event{ID: 1, Fault: player.CombinationFault, Phase: nemesis.Install,
			Result: nemesis.ResultInstalled}
		heal := nemesis.Event{ID: 1, Fault: player.CombinationFault, Phase: nemesis.Heal,
			Result: nemesis.ResultHealed, Targets: []string{"n1"}, Links: []cluster.Link{link}, Probes: probes(3),
			Processes: map[string]cluster.ProcessState{"n1": {State: "running", PID: 2}},
			Combination: &nemesis.Combination{Actions: []nemesis.ScriptAction{
				action("", "split", nemesis.Outcome{Links: []cluster.Link{link}, Probes: probes(0)}),
				action("", "kill-node", nemesis.Outcome{Processes: map[string]cluster.ProcessState{"n1": {State: "dead"}}}),
				action(nemesis.TransferLeadership, player.CombinationFault, nemesis.Outcome{})}}}
		damage(&heal.Outcome)
		found := Examine([]nemesis.Event{install, heal}, Run{})
		if want == "" {
			require.Empty(t, found)
			continue
		}
		require.NotEmpty(t, found, want)
		require.Contains(t, found[0].Text, want)
	}
}
