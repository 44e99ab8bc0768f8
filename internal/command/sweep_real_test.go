package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis/catalogue"
	"coup/raftlab/sim"
	"coup/raftlab/sweep"
)

// Catches runs that are not determined by their seeds or that coup run rejects, and a sweep that never chooses some
// fault.
func TestRealRunsAreChosenFromTheSeed(t *testing.T) {
	s := sweep.Real{
		Environment: "netns", MinNodes: 3, MaxNodes: 5, Faults: catalogue.All(), Ops: 9000,
		DryRun: func(nodes int) cluster.Cluster { return sim.DryRun(nodes) },
	}
	seen := map[string]bool{}
	for seed := range uint64(200) {
		run := s.Draw(seed)
		require.Equal(t, run.Arguments(), s.Draw(seed).Arguments())
		require.NoError(t, run.Options.Validate(run.Faults))
		require.NotEmpty(t, run.Faults)
		cmd := testApp().newRunFlags().command()
		require.NoError(t, cmd.ParseFlags(run.Arguments()[1:]))
		for _, f := range run.Faults {
			seen[f.Name] = true
		}
	}
	for _, f := range s.Faults {
		require.Equal(t, f.Check(sim.DryRun(5)) == nil, seen[f.Name], f.Name)
	}
}
