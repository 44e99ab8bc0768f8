package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/strategy"
)

// Catches a flood in a run whose workload has none, and a short run that spends its time on these episodes.
func TestOnlyRunsWithTheTimeAndTheClientsHaveAPast(t *testing.T) {
	starts := func(duration time.Duration, floods bool) (moves []move) {
		spec := defaultSpec(t, 3)
		spec.Duration, spec.Floods = duration, floods
		for _, turn := range newAdaptive(spec, Run{}).rotation.turns {
			moves = append(moves, turn.First...)
		}
		return moves
	}
	flood := move{Fault: catalogue.FloodLeader}
	require.Subset(t, starts(time.Minute, true), []move{flood, {Fault: electNode}})
	require.NotContains(t, starts(time.Minute, false), flood)
	require.NotContains(t, starts(30*time.Second, true), flood)
	require.NotContains(t, starts(30*time.Second, true), move{Fault: electNode})
}

// Catches a follow-up that restarts a node which has stopped responding, before the probe has asked it.
func TestAFollowUpWaitsForTheProbeIfANodeIsSilent(t *testing.T) {
	const now = 4 * time.Second // beyond servingPatience
	write := func(a *adaptive, node string, outcome history.Type) {
		a.completed(&history.Op{F: history.Write, Asked: node, Outcome: outcome, Invoke: now - time.Second, Return: now}, now)
	}
	for name, c := range map[string]struct {
		cue     strategy.Cue
		prepare func(*adaptive)
		waits   bool
	}{
		"all serve":               {strategy.WhenServing, func(a *adaptive) { write(a, "n2", history.OK) }, false},
		"the target never serves": {strategy.WhenServing, func(*adaptive) {}, true},
		"it then ignores a change": {strategy.WhenServing, func(a *adaptive) {
			write(a, "n2", history.OK)
			write(a, "n2", history.Info)
		}, true},
		"aimed at its recovery": {strategy.WhenHealed, func(*adaptive) {}, false},
		"another node is silent": {strategy.WhenHealed, func(a *adaptive) {
			a.status.Responses = []record.Observation{{Node: "n3", Asked: now, Error: "timeout"}}
		}, true},
	} {
		for _, healthy := range []bool{false, true} {
			spec := defaultSpec(t, 3)
			spec.Duration = time.Minute
			a := newAdaptive(spec, Run{Nodes: []string{"n1", "n2", "n3"}, OpTimeout: time.Second,
				Healthy: func(time.Duration, Recovery) bool { return healthy }})
			a.servers = map[string]bool{"n1": true, "n2": true}
			a.previous = nemesis.Event{ID: 1, Targets: []string{"n2"}}
			a.progress.caughtUp = true
			a.moves, a.inEpisode = []move{{Fault: "kill-all", After: c.cue}}, true
			write(a, "n1", history.OK)
			c.prepare(a)
			require.Equal(t, c.waits && !healthy, a.nextMove(now) > now, name)
		}
	}
}

// Catches an essential that counts as tested although its fault says that it tested nothing.
func TestAnIncompleteInjectionDoesNotTestItsEssential(t *testing.T) {
	for name, c := range map[string]struct {
		heal   nemesis.Outcome
		tested []bool // after each attempt
	}{
		"complete":      {nemesis.Outcome{}, []bool{true}},
		"untested":      {nemesis.Outcome{Untested: "sent no request"}, []bool{false, false, false}},
		"a failed step": {nemesis.Outcome{Reason: "a step failed"}, []bool{false, false, true}},
	} {
		kill, _ := catalogue.Find("kill-all")
		a := newAdaptive(Spec{Faults: []nemesis.Fault{kill}, Nodes: 3}, Run{})
		a.duty = a.duties.open()
		c.heal.Result = nemesis.ResultHealed
		for _, want := range c.tested {
			a.duties.attempt(a.duty)
			a.Healed(a.lane, nemesis.Event{ID: 1, Fault: kill.Name, Phase: nemesis.Install,
				Result: nemesis.ResultInstalled},
				nemesis.Event{Phase: nemesis.Heal, Outcome: c.heal})
			require.Equal(t, want, len(a.duties) == 0, name)
		}
	}
}
