package campaign

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// Catches counts that cover only some windows of a soak, and pose as its totals.
func TestATotalSaysThatAPartIsUndercounted(t *testing.T) {
	var total Total
	counted := checker.Report{Scope: &record.Scope{PorcupineOps: 5, Disruptions: &record.Disruptions{LeaderExits: 2}}}
	total.Add(counted)
	total.Add(counted)
	require.Equal(t, 4, total.Report().Scope.Disruptions.LeaderExits)
	require.False(t, total.Report().Scope.Undercounted)
	total.Add(checker.Report{Scope: &record.Scope{Undercounted: true}})
	total.Add(counted)
	require.True(t, total.Report().Scope.Undercounted)
}
