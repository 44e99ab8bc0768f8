package raftnode

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// raftnode's faults are registered in every program that links it. A fault written in Go must still replace them.
func TestACustomFaultReplacesOneOfRaftnode(t *testing.T) {
	require.Empty(t, catalogue.CustomAmong(System{}.Faults()))
	faults, err := catalogue.Parse("isolated-removal", nemesis.Fault{Name: "isolated-removal", Summary: "of the user"})
	require.NoError(t, err)
	require.Len(t, faults, 1)
	require.True(t, faults[0].Custom)
	require.Equal(t, "of the user", faults[0].Summary)
}
