package failurerecord

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheCommitOfTheSimulator(t *testing.T) {
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef0123"}
	modified := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	require.Equal(t, "0123456789ab", commitOf([]debug.BuildSetting{revision}, "fedcba9876"))
	require.Equal(t, "0123456789ab+fedcba98", commitOf([]debug.BuildSetting{revision, modified}, "fedcba9876"))
	require.Empty(t, commitOf(nil, "fedcba9876"))
}
