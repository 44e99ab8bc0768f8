package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

func TestContainersThatKeepUnsyncedDataGetAWarning(t *testing.T) {
	kill, _ := catalogue.Find("kill-all")
	s := Setup{Options: Options{Environment: "docker"}, Faults: []nemesis.Fault{kill}}
	require.Contains(t, record.Warnings(new(s.scope())), warningContainersKeepData)
	s.Options.PowerLossObstacle = "coup is not root"
	require.Contains(t, record.Warnings(new(s.scope())),
		"Power loss was not tested, so a missing fsync would pass: coup is not root.")
	s.Options.PowerLossObstacle = ""
	s.Options.LoseUnsynced = true
	require.NotContains(t, s.scope().Notes, warningContainersKeepData)
}

func TestAPowerLossThatCouldTouchNoDataIsNotProven(t *testing.T) {
	type calls = map[string]uint64
	before := calls{"n1": 4, "n2": 9}
	unused := diskUse{before: before, after: before, mostOff: 3}
	for name, c := range map[string]struct {
		use             diskUse
		nodes           int
		services        bool
		findings, notes int
	}{
		"all nodes lost power":          {use: unused, nodes: 3, findings: 1},
		"a service may hold the data":   {use: unused, nodes: 3, services: true, notes: 1},
		"other nodes may hold the data": {use: unused, nodes: 7, notes: 1},
		"a node wrote":                  {use: diskUse{before: before, after: calls{"n1": 4, "n2": 10}, mostOff: 3}, nodes: 3},
		"a node wrote and another left": {use: diskUse{before: before, after: calls{"n1": 5}, mostOff: 3}, nodes: 3},
		"only a new node wrote": {use: diskUse{before: before, after: calls{"n1": 4, "n3": 7}, mostOff: 3}, nodes: 3,
			findings: 1},
		"a node wrote its log there, and its data elsewhere": {nodes: 3, findings: 1,
			use: diskUse{before: before, after: calls{"n1": 5}, stray: []string{"/db"}, mostOff: 3}},
		"writes were not counted": {use: diskUse{before: before, mostOff: 3}, nodes: 3, findings: 1},
		"containers write outside their volumes": {use: diskUse{before: before, after: before, mostOff: 3, place: "a volume"},
			nodes: 3, findings: 1},
		"containers share their data": {use: diskUse{obstacle: "shared", mostOff: 3}, nodes: 3, findings: 1},
		"no node lost power":          {use: diskUse{before: before, after: before}, nodes: 3},
	} {
		var info rundir.Info
		c.use.report(&info, c.nodes, c.services)
		require.Len(t, info.Findings, c.findings, name)
		require.Len(t, info.Scope.Notes, c.notes, name)
	}
}

// Catches a pass of the script "crash all; start all" on a system that keeps its data out of reach.
func TestTheKillsOfAScriptArePowerLosses(t *testing.T) {
	kill := func(node string, from, to time.Duration) nemesis.ScriptAction {
		dead := map[string]cluster.ProcessState{node: {State: "dead", Lost: new(cluster.LostData)}}
		return nemesis.ScriptAction{Install: nemesis.Event{Start: from, Processes: dead},
			Heal: nemesis.Event{Start: to, Result: nemesis.ResultHealed}}
	}
	for want, kills := range map[int][]nemesis.ScriptAction{
		1: {kill("n1", 1, 2), kill("n2", 3, 4), kill("n3", 5, 6)},
		2: {kill("n1", 1, 9), kill("n2", 3, 4), kill("n3", 5, 6)},
		3: {kill("n1", 1, 9), kill("n2", 2, 9), kill("n3", 3, 9)},
	} {
		run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "run"})
		require.NoError(t, err)
		r := &running{Run: run, clock: time.Now(), disks: diskUse{watched: true, firstLoss: map[string]time.Time{}}}
		require.NoError(t, r.Fault(nemesis.Event{Phase: nemesis.Heal, Combination: &nemesis.Combination{Actions: kills}}))
		require.NoError(t, run.Close())
		require.Equal(t, want, r.disks.mostOff)
		require.Equal(t, r.clock.Add(1), r.disks.firstLoss["n1"])
	}
}

func TestACleanStopIsNoPowerLossEvenIfNoKillCouldBeOne(t *testing.T) {
	dead := nemesis.Event{Processes: map[string]cluster.ProcessState{"n1": {State: "dead"}}}
	for name, want := range map[string]int{"": 1, nemesis.Terminate: 0} {
		use := diskUse{obstacle: "shared"}
		use.noteKills(time.Now(), nemesis.ScriptAction{Name: name, Install: dead})
		require.Equal(t, want, use.mostOff, name)
	}
}
