package command

import (
	"os"
	"os/exec"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"coup/workload"
)

// mainWithOwnSet is a user's program that replaces the built-in workload set.
func mainWithOwnSet() {
	workload.Register(workload.Definition{Name: "set", Operations: []workload.Operation{{Name: "take", Final: true}},
		Model: porcupine.Model{Init: func() any { return nil },
			Step: func(state, _, _ any) (bool, any) { return true, state }}})
	os.Exit(execute(os.Args[1:]))
}

// Catches a built-in client that is handed operations which it does not know, and performs them as writes.
func TestAReplacedWorkloadIsRefusedOnBuiltInSystems(t *testing.T) {
	for system, want := range map[string]string{
		"etcd": "defines its own set", "hashicorp": "defines its own set", "raftnode": "do not support set",
	} {
		c := exec.Command("coup-with-own-set", "run", "--dry-run", "--env", "sim", "--workload", "set", "--system", system)
		c.Dir = t.TempDir()
		out, err := c.CombinedOutput()
		require.Error(t, err, "%s", out)
		require.Contains(t, string(out), want)
	}
}
