package raftnode

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Without this declaration, coup accuses raftnode when one request cancels the replacement of another.
func TestRaftnodeDeclaresThatItDefersChanges(t *testing.T) {
	require.True(t, System{}.Administer(nil).(cluster.Reconfigurer).Features().Defers)
}
