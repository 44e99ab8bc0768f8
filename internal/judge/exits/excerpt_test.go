package exits

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
)

func TestACrashIsShownFromItsFirstError(t *testing.T) {
	noise := slices.Repeat([]string{"served a request"}, 300)
	patterns := systems.CommonExitPatterns()

	trace := slices.Concat(noise, []string{"panic: index out of range", ""}, slices.Repeat([]string{"main.f()"}, 500))
	reason := classify(patterns, cluster.Death{Node: "n1", Exit: "exit status 2"}, trace)
	require.Equal(t, "panic: index out of range", reason.Details[0])
	require.Len(t, reason.Details, maxExcerptLines)

	abort := slices.Concat(noise, []string{"FATAL: the log has a gap"}, slices.Repeat([]string{"#0 0x4005d4"}, 40))
	reason = classify(patterns, cluster.Death{Node: "n1", Exit: "signal: aborted"}, abort)
	require.Equal(t, "FATAL: the log has a gap", reason.Details[0])
	require.Contains(t, reason.Text, "first error: FATAL: the log has a gap; last log line: #0 0x4005d4")
}
