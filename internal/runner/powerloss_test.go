package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/report"
)

func TestAPowerLossThatCouldTouchNoDataIsNotProven(t *testing.T) {
	unused := diskUse{before: 4, after: 4, samples: 2, mostOff: 3}
	for name, c := range map[string]struct {
		use             diskUse
		nodes           int
		services        bool
		findings, notes int
	}{
		"all nodes lost power":          {use: unused, nodes: 3, findings: 1},
		"a service may hold the data":   {use: unused, nodes: 3, services: true, notes: 1},
		"other nodes may hold the data": {use: unused, nodes: 7, notes: 1},
		"the nodes wrote":               {use: diskUse{before: 4, after: 5, samples: 2, mostOff: 3}, nodes: 3},
		"writes were not counted":       {use: diskUse{samples: 1, mostOff: 3}, nodes: 3},
		"no node lost power":            {use: diskUse{samples: 2}, nodes: 3},
	} {
		var info report.Info
		c.use.report(&info, c.nodes, c.services)
		require.Len(t, info.Findings, c.findings, name)
		require.Len(t, info.Scope.Notes, c.notes, name)
	}
}
