package cluster

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an owner that changes when it is formatted and parsed, and one that counts as alive because an unrelated
// process reuses its pid. Its leftovers would then never be removed.
func TestOwnerRoundTrip(t *testing.T) {
	self, err := Self()
	require.NoError(t, err)
	again, err := ParseOwner(self.String())
	require.NoError(t, err)
	require.Equal(t, self, again)
	require.True(t, again.Alive())
	again.Started++
	require.False(t, again.Alive(), "another process with our pid is not us")
}

// Catches leftovers of a dead run that are never removed.
func TestDeadOwner(t *testing.T) {
	program, err := os.Executable()
	require.NoError(t, err)
	child := exec.Command(program, "-test.run=^$")
	require.NoError(t, child.Start())
	started, err := Started(child.Process.Pid)
	require.NoError(t, err)
	self, err := Self()
	require.NoError(t, err)
	owner := Owner{PID: child.Process.Pid, Started: started, Namespace: self.Namespace}
	require.NoError(t, child.Wait())
	require.False(t, owner.Alive())
}

// Catches a cleanup inside a PID namespace that mistakes a run outside it for dead and deletes its data. That cluster
// would seem to have lost everything.
func TestAnOwnerInAnotherNamespaceIsNotKnownToBeDead(t *testing.T) {
	self, err := Self()
	require.NoError(t, err)
	self.PID, self.Namespace = 1<<30, self.Namespace+1
	require.True(t, self.Alive())
}

// Catches an invalid owner name that is accepted. A cleanup must not guess.
func TestParseOwnerRejects(t *testing.T) {
	for _, s := range []string{"", "12", "12-", "-5", "x-1", "0-1-1", "12-5", "x-1-1", "1-x-1",
		"1-1-x", "-1-1", "12-5-7-9"} {
		_, err := ParseOwner(s)
		require.Error(t, err, s)
	}
}
