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
