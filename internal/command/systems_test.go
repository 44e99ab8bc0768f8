package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBatchSkipsASystemThatIsNotInstalled(t *testing.T) {
	dir := t.TempDir()
	system, profile := filepath.Join(dir, "store.toml"), filepath.Join(dir, "profile.toml")
	require.NoError(t, os.WriteFile(system, []byte(`start = ["no-such-server"]
packages = ["store-server"]
client = ["sh"]`), 0o644))
	require.NoError(t, os.WriteFile(profile, fmt.Appendf(nil, `budget = "1m"
[[cells]]
command = "run"
env = "netns"
system = %q`, system), 0o644))
	out, err := exec.Command("coup", "batch", "--profile", profile, "--results", dir).CombinedOutput()
	require.EqualError(t, err, "exit status 2", "%s", out)
	require.Regexp(t, `skipped .*apt-get install store-server`, string(out))
}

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
	in, lacks := testApp().whereItRuns(t.Context(), path, map[string]error{})
	require.Contains(t, in, inNamespaces.name, "%v", lacks)
	require.NoFileExists(t, filepath.Join(directory, "log"))
}
