package file

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

func TestPythonKitDeclaresOperations(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	path := write(t, "start = [\"x\"]\nclient = [\"python3\", \"client.py\"]\n")
	const client = `import coup
data = {}
class Store:
    def __init__(self, host, port): pass
    def read(self, key): return data.get(key)
    def write(self, key, value): data[key] = value
    def delete(self, key): return data.pop(key, None) is not None
`
	check := func(more string, settings systems.Settings) (*System, error) {
		source := []byte(client + more + "coup.serve(Store)\n")
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(path), "client.py"), source, 0o644))
		s, err := Read(path)
		require.NoError(t, err)
		return s, s.Check(settings)
	}
	s, err := check("", systems.Settings{ValueSize: 100})
	require.ErrorContains(t, err, `declare "large-values"`)
	require.Equal(t, workload.Capabilities{NoCAS: true}, systems.Capabilities(s), "a method alone does not declare delete")

	s, err = check(`    operations = ["delete", "large-values"]
    def cas(self, key, old, new):
        found = data.get(key) == old
        if found: data[key] = new
        return int(found)
`, systems.Settings{ValueSize: 100})
	require.NoError(t, err)
	require.Equal(t, workload.Capabilities{Delete: true, LargeValues: true}, systems.Capabilities(s))

	connection, err := s.Connect(systems.Settings{Clients: 1}, func() []cluster.Node {
		return []cluster.Node{{ID: "n1", ClientURL: "http://127.0.0.1:9"}}
	})
	require.NoError(t, err)
	defer connection.Close()
	c := workload.TextValues(connection.Client(), func(int64) int { return workload.MaxValueSize })
	do := func(f history.F, value history.Value) history.Event {
		return c.Do(t.Context(), workload.Op{F: f, Key: "k", Value: value, Node: "n1"})
	}
	require.Equal(t, history.OK, do(history.Write, history.Int(1)).Type)
	require.Equal(t, history.OK, do(history.CAS, history.Pair{1, 2}).Type)
	require.Contains(t, do(history.CAS, history.Pair{1, 3}).Error, history.ErrorMismatch)
	require.Equal(t, history.Int(2), do(history.Read, nil).Value)
	for range 2 { // the second time, the key is absent
		require.Equal(t, history.OK, do(history.Delete, nil).Type)
	}
	require.Nil(t, do(history.Read, nil).Value)
}
