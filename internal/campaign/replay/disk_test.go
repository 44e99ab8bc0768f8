package replay

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/run/runner"
	"coup/nemesis"
)

func TestAReplaySaysThatTheDiskRulesHaveChanged(t *testing.T) {
	differs := func(fault string, o runner.Options) bool {
		o.Schedule = []nemesis.Planned{{Fault: fault}}
		return (&Recording{Options: o}).DiskDifferences() != nil
	}
	require.True(t, differs("kill-all", runner.Options{LoseUnsynced: true}))
	require.False(t, differs("kill-all", runner.Options{LoseUnsynced: true, DiskRules: runner.CurrentDiskRules}))
	require.False(t, differs("kill-all", runner.Options{}))
	require.False(t, differs("pause-leader", runner.Options{LoseUnsynced: true}))
}
