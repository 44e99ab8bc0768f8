package file

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// Catches a result that means something else for one operation, and an impossible response that becomes an ordinary
// failure.
func TestResultsOfThePythonKit(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("no python3")
	}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "client.py"), []byte(`import coup, decimal
class Store:
    def __init__(self, host, port): self.used = "7"  # the kit must leave every attribute alone
    def close(self): pass
    def read(self, key): return {b"7"}
    def dequeue(self, key): return self.used
    def generate(self, key): return 2**63
    def write(self, key, value): return {"revision": "18446744073709551615", "store_revision": decimal.Decimal("9.0")}
    def acquire(self, key): return True
    def txn(self, steps): return [["r", "k", ["7"]]]
    def add(self, key, value): raise coup.Impossible("no such table")
coup.serve(Store)
`), 0o644))
	path := filepath.Join(dir, "s.toml")
	require.NoError(t, os.WriteFile(path, []byte("start = ['s']\nclient = ['python3', 'client.py']"), 0o644))
	s, err := Read(path)
	require.NoError(t, err)
	c, err := s.Connect(systems.Settings{}, func() []cluster.Node {
		return []cluster.Node{{ID: "n1", ClientURL: "http://127.0.0.1:1"}} // the store does not connect
	})
	require.NoError(t, err)
	defer c.Close()
	seven := history.Int(7)
	for f, want := range map[history.F]history.Value{
		history.Read: history.ListOf(seven), history.Dequeue: seven, history.Acquire: nil,
		history.Generate: history.Text("9223372036854775808"),
		history.Txn:      history.ListOf(history.ListOf(history.Text("r"), history.Text("k"), history.ListOf(seven))),
	} {
		done := c.Client().Do(t.Context(), workload.Op{F: f, Key: "k", Node: "n1"})
		require.Equal(t, history.OK, done.Type, "%s: %s", f, done.Error)
		require.Equal(t, want, done.Value, f)
	}
	done := c.Client().Do(t.Context(), workload.Op{F: history.Write, Key: "k", Value: seven, Node: "n1"})
	require.Equal(t, []uint64{1<<64 - 1, 9}, []uint64{done.Revision, done.StoreRevision}, done.Error)
	done = c.Client().Do(t.Context(), workload.Op{F: history.Add, Key: "k", Value: seven, Node: "n1"})
	require.True(t, strings.HasPrefix(done.Error, history.ErrorImpossible), done.Error)
}
