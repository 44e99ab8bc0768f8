package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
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
