package judge

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/history"
	"coup/internal/judge/proof"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
)

// A stableView shows a cluster that n1 always leads.
type stableView struct{ began time.Time }

func (stableView) Leaders(context.Context) []string { return []string{"n1"} }

func (v stableView) Watch() nemesis.Watch {
	return nemesis.Watch{Now: time.Since(v.began), Nodes: []nemesis.WatchedNode{{ID: "n1", Role: nemesis.RoleLeader}}}
}

var roundMembers = []string{"n1", "n2", "n3"}

// playRound returns the events of a round in which each step has an actor of its own.
func playRound(t *testing.T, steps ...nemesis.Step) (events []nemesis.Event) {
	for i := range steps {
		steps[i].Actor = string(rune('a' + i))
	}
	synctest.Test(t, func(t *testing.T) {
		c, view := fakecluster.New(len(roundMembers)), stableView{time.Now()}
		f, _ := nemesis.Find(nemesis.CombinationFault)
		f = f.As(nemesis.Planned{Round: &nemesis.Round{Steps: steps}})
		active, installed := f.Install(t.Context(), c, view, rand.New(rand.NewPCG(1, 1)))
		for periodic := active.(nemesis.Periodic); periodic.Rest() >= 0; periodic.Act(t.Context()) {
			time.Sleep(periodic.Rest())
		}
		healed, now := active.Heal(t.Context()), view.Watch().Now
		require.True(t, c.Whole())
		require.Empty(t, healed.Reason)
		events = []nemesis.Event{{ID: 1, Seed: new(uint64), Fault: f.Name, Phase: nemesis.Install, Outcome: installed},
			{ID: 1, Seed: new(uint64), Fault: f.Name, Phase: nemesis.Heal, Start: now, End: now, Outcome: healed}}
	})
	return events
}

func roundStep(kind nemesis.StepKind, rank int, from, to time.Duration) nemesis.Step {
	return nemesis.Step{Kind: kind, Rank: rank, At: from * time.Second, Hold: (to - from) * time.Second}
}

func excusedAt(t *testing.T, events []nemesis.Event, d excuses.Duty, node string, second time.Duration) bool {
	faults, err := JoinFaults(events)
	require.NoError(t, err)
	run, at := excuses.Build(record.Evidence{Faults: faults}, excuses.Limits{Members: roundMembers}), second*time.Second
	return len(run.Excuses(d, node, record.Span{From: at, To: at})) > 0
}

func TestOnlyTheActionsOfARoundExcuseAnOutage(t *testing.T) {
	events := playRound(t, roundStep(nemesis.StepPartition, 1, 1, 5), roundStep(nemesis.StepKill, 1, 2, 4),
		roundStep(nemesis.StepPartition, 1, 10, 15), roundStep(nemesis.StepPause, 2, 11, 14),
		roundStep(nemesis.StepKill, 0, 30, 32))
	require.Empty(t, proof.Examine(events, proof.Run{Members: roundMembers}))
	require.False(t, excusedAt(t, events, excuses.Serve, "", 3), "one follower is down")
	require.True(t, excusedAt(t, events, excuses.Serve, "", 12), "both are")
	require.False(t, excusedAt(t, events, excuses.Serve, "", 25), "no action is active")
	require.False(t, excusedAt(t, events, excuses.AvoidInternalErrors, "n1", 25))
	require.True(t, excusedAt(t, events, excuses.Serve, "", 31), "the leader is down")
}

func TestAFailedCallInARoundExcusesOnlyItsNodeUntilItsRestart(t *testing.T) {
	events := playRound(t, roundStep(nemesis.StepKill, 0, 1, 3), roundStep(nemesis.StepKill, 0, 5, 7))
	events[1].Combination.Actions[0].Install.CrashPoint = &nemesis.CrashPoint{Node: "n1",
		Hit: &crashpoint.Hit{Point: "fsync wal", Mode: crashpoint.Fail}}
	require.True(t, excusedAt(t, events, excuses.StayUp, "n1", 2))
	require.False(t, excusedAt(t, events, excuses.StayUp, "n2", 2))
	require.False(t, excusedAt(t, events, excuses.StayUp, "n1", 6))
}

func TestEachActionOfARoundNeedsItsProof(t *testing.T) {
	for name, forge := range map[string]func(actions []nemesis.RoundAction){
		"a link was open":  func(a []nemesis.RoundAction) { a[0].Install.Probes[0].Received = 1 },
		"it stayed cut":    func(a []nemesis.RoundAction) { a[1].Heal.Probes[0].Received = 0 },
		"a node survived":  func(a []nemesis.RoundAction) { a[2].Install.Processes["n1"] = cluster.ProcessState{PID: 1} },
		"it stayed down":   func(a []nemesis.RoundAction) { a[2].Heal.Processes = nil },
		"it ends too late": func(a []nemesis.RoundAction) { a[2].Heal.End = time.Hour },
	} {
		events := playRound(t, roundStep(nemesis.StepPartition, 1, 1, 3), roundStep(nemesis.StepPartition, 2, 2, 5),
			roundStep(nemesis.StepKill, 0, 4, 6))
		actions := events[1].Combination.Actions
		require.Len(t, actions[0].Heal.Links, 2, "the other partition needs the links between the followers")
		require.Empty(t, proof.Examine(events, proof.Run{Members: roundMembers}))
		forge(actions)
		require.NotEmpty(t, proof.Examine(events, proof.Run{Members: roundMembers}), name)
	}
}

func TestAReplayedRoundTakesTheSameActions(t *testing.T) {
	events := playRound(t, nemesis.Step{Kind: nemesis.StepPartition, Rank: 1, Wait: time.Second, Hold: 2 * time.Second},
		nemesis.Step{Kind: nemesis.StepKill, Rank: 2, Wait: 2 * time.Second})
	plan, err := nemesis.Schedule(events, 0, time.Minute)
	require.NoError(t, err)
	require.Equal(t, events[1].Actions(), playRound(t, plan[0].Round.Steps...)[1].Actions())
}

func TestAStepReactsToTheSameEventInAReplay(t *testing.T) {
	const delay = 7 * time.Millisecond
	events := playRound(t, nemesis.Step{Kind: nemesis.StepPartition, Rank: 2, Hold: 2 * time.Second, Seed: 5},
		nemesis.Step{Kind: nemesis.StepKill, Rank: 1, Reacts: true, SameNode: true, Wait: delay})
	steps := events[1].Combination.Round.Steps
	steps[0].Hold /= 2
	for _, actions := range [][]nemesis.RoundAction{events[1].Actions(), playRound(t, steps...)[1].Actions()} {
		require.Equal(t, actions[0].Install.Targets, actions[1].Install.Targets)
		require.Equal(t, actions[0].Heal.End+delay, actions[1].Install.Start)
	}
	alone := playRound(t, steps[1])[1].Actions()
	require.Equal(t, events[1].Actions()[1].Install.Start, alone[0].Install.Start, "a bisect has removed its cause")
}

func TestALagEndsIfNoWriteSucceeds(t *testing.T) {
	heal := playRound(t, nemesis.Step{Kind: nemesis.StepPartition, Rank: 1, Hold: time.Minute, Writes: 100})[1]
	require.Less(t, heal.Combination.Round.Steps[0].Hold, time.Second)
}

// failedCallRound returns a round of 9 s, in which a call of n1 fails during the first 3 s.
func failedCallRound(t *testing.T) []record.Fault {
	events := playRound(t, roundStep(nemesis.StepKill, 0, 1, 3), roundStep(nemesis.StepPartition, 1, 5, 9))
	events[1].Combination.Actions[0].Install.CrashPoint = &nemesis.CrashPoint{Node: "n1",
		Hit: &crashpoint.Hit{Point: "fsync wal", Mode: crashpoint.Fail}}
	faults, err := JoinFaults(events)
	require.NoError(t, err)
	return faults
}

func TestAFailedCallExcusesALogOnlyUntilItsNodeServes(t *testing.T) {
	const s = time.Second
	run := excuses.Build(record.Evidence{Faults: failedCallRound(t),
		Ops:       []history.Op{{Node: "n1", Outcome: history.OK, Invoke: 4 * s, Return: 4*s + 1}},
		Incidents: []record.Incident{{Kind: record.IncidentServed, Node: "n1", Since: 10 * s, At: 10 * s}},
	}, excuses.Limits{Members: roundMembers})
	require.NotEmpty(t, run.Excuses(excuses.LogNoCrash, "n1", record.Span{From: 2 * s, To: 2 * s}))
	require.Empty(t, run.Excuses(excuses.LogNoCrash, "n1", record.Span{From: 7 * s, To: 7 * s}))
}

func TestAFailedCallInARoundMayDamageFiles(t *testing.T) {
	rule := excuses.DamageRule{Verified: func(string, record.Fault) time.Duration { return record.Never }}
	require.Len(t, rule.Damages(failedCallRound(t)), 1)
}

func TestMaintenanceInARoundExcusesNoInternalError(t *testing.T) {
	events := playRound(t, roundStep(nemesis.StepPartition, 0, 1, 3))
	require.True(t, excusedAt(t, events, excuses.AvoidInternalErrors, "n1", 2))
	action := &events[1].Combination.Actions[0]
	action.Operation, action.Install.Links = "compact", nil
	require.False(t, excusedAt(t, events, excuses.AvoidInternalErrors, "n1", 2))
}
