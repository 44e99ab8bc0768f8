package command

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a list that takes minutes, since it makes all programs of all systems.
func TestAListMakesNoProgram(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	folder := t.TempDir()
	path, client := filepath.Join(folder, "store.toml"), filepath.Join(folder, "client.sh")
	require.NoError(t, os.WriteFile(path, []byte(`start = ["server"]
client = ["sh", "client.sh"]
[program]
server = ["sh", "-c", "echo made >> log; exit 1", "{program}"]`), 0o644))
	require.NoError(t, os.WriteFile(client, []byte(`while read -r _; do echo '{"result":"ok"}'; done`), 0o644))
	in, lacks := testApp().whereItRuns(t.Context(), path, map[string]error{})
	require.Contains(t, in, inNamespaces.name, "%v", lacks)
	require.NoFileExists(t, filepath.Join(folder, "log"))
}
