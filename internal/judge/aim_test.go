package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/nemesis"
)

// Catches a fault that hit a follower but counts as a leader fault, and a name that claims more than the evidence
// shows.
func TestAFaultCountsForTheRoleOfItsTargets(t *testing.T) {
	leads := func(node string, at int, term uint64) record.Observation {
		return record.Observation{Asked: ms(at), Time: ms(at + 1), Node: node, Role: "leader", Term: term}
	}
	follows := func(node string, at int, term uint64) record.Observation {
		return record.Observation{Asked: ms(at), Time: ms(at + 1), Node: node, Role: "follower", Term: term}
	}
	for name, c := range map[string]struct {
		fault, aim string
		leaders    []string // according to what the nodes reported to the nemesis
		seen       []record.Observation
		missed     string
		title      string
	}{
		"hits the leader": {fault: "kill-leader", leaders: []string{"n1"}, missed: "", title: "kill-leader n1"},
		"hits another than it was for": {fault: "kill-leader", leaders: []string{"n1", "n2"},
			missed: "killed n1, while n2 led"},
		"hits the latest leader": {fault: "kill-leader", leaders: []string{"n1"}, seen: []record.Observation{
			leads("n1", 100, 1), follows("n2", 100, 1)}, title: "kill-leader n1"},
		"another leads all along": {fault: "kill-leader", leaders: []string{"n1"}, seen: []record.Observation{
			leads("n2", 100, 3), follows("n1", 100, 3)}, missed: "killed n1, while n2 led"},
		"another led until then": {fault: "kill-leader", leaders: []string{"n1"}, seen: []record.Observation{
			leads("n2", 100, 3), follows("n1", 100, 3), follows("n2", 5200, 5)}, title: "kill-leader n1"},
		"another leads an older term": {fault: "pause-leader", leaders: []string{"n1"}, seen: []record.Observation{
			leads("n2", 100, 3), follows("n3", 5200, 4)}, title: "pause-leader n1"},
		"an older record, by what nodes said": {fault: "stop-leader", seen: []record.Observation{leads("n1", 100, 1)},
			title: "stop-leader n1"},
		"an older record, another leads": {fault: "isolate-leader", seen: []record.Observation{leads("n2", 100, 1)},
			missed: "isolated n1, while n2 led"},
		"nobody knows":             {fault: "kill-leader", title: "killed n1; whether it was the leader is unknown"},
		"nobody knows at an event": {fault: "pause-leader@fsync", title: "paused n1; whether it was the leader is unknown"},
		"a follower": {fault: "isolate-follower", leaders: []string{"n2"},
			title: "isolate-follower n1"},
		"a follower that led": {fault: "isolate-follower", leaders: []string{"n1"},
			missed: "isolated n1, while n1 led"},
		"aimed at the leader": {fault: "kill", aim: "leader: the leader of the highest term",
			leaders: []string{"n2"}, missed: "killed n1, while n2 led"},
		"aimed at anybody": {fault: "kill", aim: "one: one voter", leaders: []string{"n2"},
			title: "kill n1"},
		"at any node": {fault: "split", leaders: []string{"n2"}, title: "split n1"},
	} {
		t.Run(name, func(t *testing.T) {
			e := nemesis.Event{ID: 1, Fault: c.fault, Phase: nemesis.Install, Start: ms(5000), End: ms(5100), Leaders: c.leaders,
				Result: nemesis.ResultInstalled, Targets: []string{"n1"}, Aim: c.aim}
			faults := []record.Fault{Installed(e)}
			aim(faults, []nemesis.Event{e}, c.seen)
			require.Equal(t, c.missed, faults[0].Missed)
			if c.missed == "" {
				require.Equal(t, c.title, faults[0].Title())
			}
		})
	}
}

// Only healing shows whether a held message arrives. Catches a fault that counts although none did.
func TestAFaultThatHealingShowsAsUntestedDoesNotCount(t *testing.T) {
	install := nemesis.Event{ID: 1, Fault: "late-after-restart", Phase: nemesis.Install,
		Result: nemesis.ResultInstalled, Targets: []string{"n1"}}
	other, heal := install, install
	other.ID = 2
	heal.Phase, heal.Outcome = nemesis.Heal, nemesis.Outcome{Result: nemesis.ResultHealed, Untested: "delivered nothing"}
	faults := []record.Fault{Installed(install), Installed(other)}
	aim(faults, []nemesis.Event{install, heal, other}, nil)
	require.Equal(t, "delivered nothing", faults[0].Missed)
	require.Empty(t, faults[1].Missed)
}

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }
