package scaffold

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/workload/wire"
)

// Catches a client that takes an error for more than the shared table says it proves.
func TestClientsFollowTheTableOfErrors(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	here, err := os.Getwd()
	require.NoError(t, err)
	t.Setenv("PYTHONPATH", filepath.Join(here, "../../../systems/file/python"))
	tables := map[string]wire.Table{"redis": wire.Redis, "postgresql": wire.PostgreSQL, "mariadb": wire.MySQL}
	for protocol, table := range tables {
		client, err := clientFor(protocol)
		require.NoError(t, err)
		run := exec.Command("python3", append([]string{"-B", filepath.Join(here, "testdata/outcomes.py"), protocol},
			table.Codes(func(wire.Class) bool { return true })...)...)
		run.Dir = t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(run.Dir, "coup_client.py"), []byte(client), 0o644))
		printed, err := run.CombinedOutput()
		require.NoError(t, err, "%s", printed)
		var got map[string][2]string
		require.NoError(t, json.Unmarshal(printed, &got))
		for code, class := range table {
			want := [2]string{"refused", "unknown"} // of a statement, and of a commit
			switch {
			case protocol == "redis" && class == wire.Corrupt:
				want = [2]string{"impossible", "impossible"}
			case protocol == "redis" && !class.Undone():
				want[0] = "unknown"
			case protocol == "redis", class == wire.Conflict:
				want[1] = "refused"
			case class == wire.Missing:
				want[0] = "impossible"
			}
			require.Equal(t, want, got[code], "%s: %s", protocol, code)
		}
	}
}
