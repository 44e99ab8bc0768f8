package campaign

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// Catches a soak of an earlier release whose longest failover comes only from the few windows that were rechecked.
func TestATotalHasNoCountsThatCoverOnlySomeParts(t *testing.T) {
	var total Total
	counted := checker.Report{Scope: &record.Scope{PorcupineOps: 5, Disruptions: &record.Disruptions{LeaderExits: 2}}}
	total.Add(counted)
	total.Add(counted)
	require.Equal(t, 4, total.Report().Scope.Disruptions.LeaderExits)
	total.Add(checker.Report{Scope: new(record.Scope)})
	require.Nil(t, total.Report().Scope.Disruptions)
	require.Zero(t, total.Report().Scope.PorcupineOps)
}
