package testbed

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a listing that takes minutes because it builds the programs of all systems.
func TestAListMakesNoProgram(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	directory := t.TempDir()
	path, client := filepath.Join(directory, "store.toml"), filepath.Join(directory, "client.sh")
	require.NoError(t, os.WriteFile(path, []byte(`start = ["server"]
client = ["sh", "client.sh"]
[program]
server = ["sh", "-c", "echo made >> log; exit 1", "{program}"]`), 0o644))
	require.NoError(t, os.WriteFile(client, []byte(`while read -r _; do echo '{"result":"ok"}'; done`), 0o644))
	in, lacks := new(Testbed).whereItRuns(t.Context(), path, map[string]error{})
	require.Contains(t, in, Namespaces, "%v", lacks)
	require.NoFileExists(t, filepath.Join(directory, "log"))
}
