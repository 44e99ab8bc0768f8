package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/systems"
)

func TestOnlyACrashDuringADowngradeKeepsARunFromPassing(t *testing.T) {
	signs := systems.CommonExitPatterns()
	require.Empty(t, judgeRollback(cluster.Death{Exit: "exit status 1", Log: []string{"newer format"}}, signs))
	for says, exit := range map[string]cluster.Death{
		"panic: bad index":   {Exit: "exit status 2", Log: []string{"panic: bad index", "\tmain.go:7"}},
		"segmentation fault": {Exit: "signal: segmentation fault"},
	} {
		found := judgeRollback(exit, signs)
		require.Len(t, found, 1)
		require.Equal(t, checker.Inconclusive, found[0].Verdict)
		require.Contains(t, found[0].Text, says)
	}
}
