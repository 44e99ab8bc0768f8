package file

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Catches a kit that applies the conventions of a built-in operation to a user's operation of the same name, or turns a
// refusal that the model must see into a failed request.
func TestPythonKitServesOwnOperations(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	path := write(t, "start = [\"x\"]\nclient = [\"python3\", \"client.py\"]\n")
	require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "client.py"), []byte(`import coup
class Store:
    def __init__(self, host, port): pass
    def cas(self, key, amount): return amount > 1
    def acquire(self, key, permits): return [key, permits]
    def free_seats(self, key): return 0
coup.serve(Store)
`), 0o644))
	s, err := Read(path)
	require.NoError(t, err)
	c, err := s.Connect(systems.Settings{Clients: 1}, func() []cluster.Node {
		return []cluster.Node{{ID: "n1", ClientURL: "http://127.0.0.1:9"}}
	})
	require.NoError(t, err)
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, call := range []workload.Call{
		{Operation: "cas", Argument: history.Int(1), Result: history.Int(0)},
		{Operation: "cas", Argument: history.Int(2), Result: history.Int(1)},
		{Operation: "acquire", Argument: history.Int(2), Result: history.ListOf(history.Text("k"), history.Int(2))},
		{Operation: "free-seats", Result: history.Int(0)},
	} {
		f := history.Qualified("shop", call.Operation)
		done := c.Client().Do(ctx, workload.Op{F: f, Key: "k", Value: call.Argument, Node: "n1"})
		require.Equal(t, history.Event{Type: history.OK, F: f, Key: "k", Value: call.Result, Node: "n1"}, done)
	}
}
