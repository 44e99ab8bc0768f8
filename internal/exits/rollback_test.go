package exits

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
)

func TestOnlyACrashDuringADowngradeKeepsARunFromPassing(t *testing.T) {
	require.Empty(t, common.RollbackFindings(cluster.Death{Exit: "exit status 1", Log: []string{"newer format"}}))
	for wantText, exit := range map[string]cluster.Death{
		"panic: bad index":   {Exit: "exit status 2", Log: []string{"panic: bad index", "\tmain.go:7"}},
		"segmentation fault": {Exit: "signal: segmentation fault"},
	} {
		found := common.RollbackFindings(exit)
		require.Len(t, found, 1)
		require.Equal(t, checker.Inconclusive, found[0].Verdict)
		require.Contains(t, found[0].Text, wantText)
	}
}
