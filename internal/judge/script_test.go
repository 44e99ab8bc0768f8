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
	"coup/internal/judge/actions"
	"coup/internal/judge/proof"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// A stableView shows a cluster that n1 always leads.
type stableView struct{ began time.Time }

func (stableView) Leaders(context.Context) []string { return []string{"n1"} }

func (v stableView) Watch() nemesis.Watch {
	w := nemesis.Watch{Now: time.Since(v.began)}
	for _, id := range threeMembers {
		w.Nodes = append(w.Nodes, nemesis.WatchedNode{ID: id, Asked: w.Now, Responded: true})
	}
	w.Nodes[0].Role = nemesis.RoleLeader
	return w
}

var threeMembers = []string{"n1", "n2", "n3"}

// playScript returns the events of a script.
func playScript(t *testing.T, text string) (events []nemesis.Event) {
	synctest.Test(t, func(t *testing.T) {
		c, view := fakecluster.New(len(threeMembers)), stableView{time.Now()}
		f, _ := catalogue.Find(player.CombinationFault)
		f = catalogue.AsRecorded(f, nemesis.Planned{Script: text})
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

func excusedAt(t *testing.T, events []nemesis.Event, d excuses.Duty, node string, second time.Duration) bool {
	faults, err := JoinFaults(events)
	require.NoError(t, err)
	run, at := excuses.Build(record.Evidence{Faults: faults}, excuses.Limits{Members: threeMembers}), second*time.Second
	return len(run.Excuses(d, node, record.Span{From: at, To: at})) > 0
}

func TestOnlyTheActionsOfAScriptExcuseAnOutage(t *testing.T) {
	events := playScript(t, "at 1s; isolate n2; at 2s; crash n2; at 4s; start n2; at 5s; heal n2; "+
		"at 10s; isolate n2; at 11s; pause n3; at 14s; resume n3; at 15s; heal n2; at 30s; crash n1; at 32s; start n1")
	require.Empty(t, proof.Examine(events, proof.Run{Members: threeMembers}))
	require.False(t, excusedAt(t, events, excuses.Serve, "", 3), "one follower is down")
	require.True(t, excusedAt(t, events, excuses.Serve, "", 12), "both are")
	require.False(t, excusedAt(t, events, excuses.Serve, "", 25), "no action is active")
	require.False(t, excusedAt(t, events, excuses.AvoidInternalErrors, "n1", 25))
	require.True(t, excusedAt(t, events, excuses.Serve, "", 31), "the leader is down")
}

func TestAFailedCallInAScriptExcusesOnlyItsNodeUntilItsRestart(t *testing.T) {
	events := playScript(t, "at 1s; crash n1; at 3s; start n1; at 5s; crash n1; at 7s; start n1")
	events[1].Combination.Actions[0].Install.CrashPoint = &nemesis.CrashPoint{Node: "n1",
		Hit: &crashpoint.Hit{Point: "fsync wal", Mode: crashpoint.Fail}}
	require.True(t, excusedAt(t, events, excuses.StayUp, "n1", 2))
	require.False(t, excusedAt(t, events, excuses.StayUp, "n2", 2))
	require.False(t, excusedAt(t, events, excuses.StayUp, "n1", 6))
}

func TestEachActionOfAScriptNeedsItsProof(t *testing.T) {
	for name, forge := range map[string]func(actions []nemesis.ScriptAction){
		"a link was open": func(a []nemesis.ScriptAction) { a[0].Install.Probes[0].Received = 1 },
		"it stayed cut":   func(a []nemesis.ScriptAction) { a[1].Heal.Probes[0].Received = 0 },
		"a node survived": func(a []nemesis.ScriptAction) {
			a[2].Install.Processes["n1"] = cluster.ProcessState{PID: 1}
		},
		"it stayed down":   func(a []nemesis.ScriptAction) { a[2].Heal.Processes = nil },
		"it ends too late": func(a []nemesis.ScriptAction) { a[2].Heal.End = time.Hour },
	} {
		events := playScript(t, "at 1s; isolate n2; at 2s; isolate n3; at 3s; heal n2; at 4s; crash n1; "+
			"at 5s; heal n3; at 6s; start n1")
		actions := events[1].Combination.Actions
		require.Len(t, actions[0].Heal.Links, 2, "the other partition needs the links between the followers")
		require.Empty(t, proof.Examine(events, proof.Run{Members: threeMembers}))
		forge(actions)
		require.NotEmpty(t, proof.Examine(events, proof.Run{Members: threeMembers}), name)
	}
}

func TestAReplayedScriptTakesTheSameActions(t *testing.T) {
	events := playScript(t, "after 1s: isolate follower as f; pause f; after 1s: crash f; after 1s: resume f; heal f")
	plan, err := nemesis.Schedule(events, 0, time.Minute)
	require.NoError(t, err)
	require.Equal(t, "after 1s: isolate follower as f; pause f; after 2s: resume f; heal f", plan[0].Script,
		"a paused node is not crashed")
	require.Equal(t, events[1].Actions(), playScript(t, plan[0].Script)[1].Actions())
}

func TestAScriptDoesNotWaitForWritesWithoutAQuorum(t *testing.T) {
	require.Less(t, playScript(t, "isolate n2; crash n3; wait until 100 writes within 1m")[1].End, time.Second)
}

// failedCallScript returns a script of 9 s, in which a call of n1 fails during the first 3 s.
func failedCallScript(t *testing.T) []record.Fault {
	events := playScript(t, "at 1s; crash n1; at 3s; start n1; at 5s; isolate n2; at 9s; heal")
	events[1].Combination.Actions[0].Install.CrashPoint = &nemesis.CrashPoint{Node: "n1",
		Hit: &crashpoint.Hit{Point: "fsync wal", Mode: crashpoint.Fail}}
	faults, err := JoinFaults(events)
	require.NoError(t, err)
	return faults
}

func TestAFailedCallExcusesALogOnlyUntilItsNodeServes(t *testing.T) {
	const s = time.Second
	run := excuses.Build(record.Evidence{Faults: failedCallScript(t),
		Ops:       []history.Op{{Node: "n1", Outcome: history.OK, Invoke: 4 * s, Return: 4*s + 1}},
		Incidents: []record.Incident{{Kind: record.IncidentServed, Node: "n1", Since: 10 * s, At: 10 * s}},
	}, excuses.Limits{Members: threeMembers})
	require.NotEmpty(t, run.Excuses(excuses.LogNoCrash, "n1", record.Span{From: 2 * s, To: 2 * s}))
	require.Empty(t, run.Excuses(excuses.LogNoCrash, "n1", record.Span{From: 7 * s, To: 7 * s}))
}

func TestAFailedCallInAScriptMayDamageFiles(t *testing.T) {
	rule := excuses.DamageRule{Verified: func(string, record.Fault) time.Duration { return record.Never }}
	require.Len(t, rule.Damages(failedCallScript(t)), 1)
}

func TestMaintenanceInAScriptExcusesNoInternalError(t *testing.T) {
	events := playScript(t, "at 1s; isolate n1; at 3s; heal")
	require.True(t, excusedAt(t, events, excuses.AvoidInternalErrors, "n1", 2))
	action := &events[1].Combination.Actions[0]
	action.Operation, action.Install.Links = "compact", nil
	require.False(t, excusedAt(t, events, excuses.AvoidInternalErrors, "n1", 2))
}

// playBuiltIn returns the events of a built-in script that is held for a second.
func playBuiltIn(t *testing.T, name string) (events []nemesis.Event) {
	synctest.Test(t, func(t *testing.T) {
		c, view := fakecluster.New(len(threeMembers)), stableView{time.Now()}
		f, _ := catalogue.Find(name)
		active, installed := f.Install(t.Context(), c, view, rand.New(rand.NewPCG(1, 1)))
		for periodic := active.(nemesis.Periodic); periodic.Rest() >= 0; periodic.Act(t.Context()) {
			time.Sleep(periodic.Rest())
		}
		time.Sleep(time.Second)
		healing := view.Watch().Now
		healed := active.Heal(t.Context())
		events = []nemesis.Event{{ID: 1, Fault: name, Phase: nemesis.Install, Outcome: installed},
			{ID: 1, Fault: name, Phase: nemesis.Heal, Start: healing, End: view.Watch().Now, Outcome: healed}}
	})
	return events
}

func TestEachPartOfABuiltInScriptHasItsTimesAndItsProof(t *testing.T) {
	events := playBuiltIn(t, "kill-isolated-leader")
	require.Empty(t, proof.Examine(events, proof.Run{Members: threeMembers}))
	require.Equal(t, 1, events[1].Crashes, "the cause depends on it")
	faults, err := JoinFaults(events)
	require.NoError(t, err)
	parts := actions.Of(record.Evidence{Faults: faults})
	require.Len(t, parts, 2)
	require.True(t, parts[0].Isolates("n1"))
	require.Equal(t, []string{"n1"}, parts[1].Killed)
	require.GreaterOrEqual(t, parts[1].Begun-parts[0].From, 100*time.Millisecond)

	events[1].Parts[1].Install.Processes["n1"] = cluster.ProcessState{State: "running", PID: 1}
	require.NotEmpty(t, proof.Examine(events, proof.Run{Members: threeMembers}))

	require.Empty(t, proof.Examine(playBuiltIn(t, "pause-isolated-leader"), proof.Run{Members: threeMembers}))
}

// A fault that overlaps the script may record the process that one of its steps has started.
func TestANewProcessMayHaveBeenSeenBeforeItsScriptEnds(t *testing.T) {
	events := playBuiltIn(t, "kill-isolated-leader")
	restarted := events[1].Processes["n1"]
	events[1].Parts[1].Heal = nemesis.Event{Fault: "kill-node", Phase: nemesis.Heal, End: events[1].End,
		Result: nemesis.ResultHealed, Processes: events[1].Processes}
	seen := nemesis.Event{ID: 2, Processes: map[string]cluster.ProcessState{"n1": restarted}}
	run := proof.Run{Members: threeMembers}
	require.Empty(t, proof.Examine([]nemesis.Event{events[0], seen, events[1]}, run))
	require.NotEmpty(t, proof.Examine([]nemesis.Event{seen, events[0], events[1]}, run), "it is an old process")
}

// The checkers of leases and locks look at whole faults.
func TestAScriptHasTheClockFaultsOfItsActions(t *testing.T) {
	events := playScript(t, "pause n1; wait 1s")
	events[1].Combination.Actions[0].Install.Clocks = map[string]cluster.ClockFaults{"n1": {Rate: 0.5}}
	faults, err := JoinFaults(events)
	require.NoError(t, err)
	require.Equal(t, []record.Clock{{Node: "n1", Rate: 0.5}}, faults[0].Clocks)
}
