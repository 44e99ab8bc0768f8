package checkout

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommitFollowsCommitsAndTrackedChanges(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	dir := t.TempDir()
	after := func(script string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
		cmd.Dir = dir
		output, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", output)
		commit, err := Commit(filepath.Join(dir, "test"), filepath.Join(dir, "results"))
		require.NoError(t, err)
		return commit
	}
	const commit = "git add .; git -c user.name=t -c user.email=t@example.com -c commit.gpgsign=false commit -m m"
	require.Empty(t, after("git init; mkdir test engine results; touch engine/table results/record"))
	first := after(commit)
	require.Len(t, first, 12)
	require.Equal(t, first, after("touch -t 200001010000 engine/table untracked; echo 1 > results/record"))
	edited := after("echo 1 > engine/table")
	require.Contains(t, edited, first+"+")
	require.NotEqual(t, edited, after("echo 2 > engine/table"))
	second := after(commit)
	require.NotContains(t, second, first)

	t.Setenv("GIT_DIR", filepath.Join(dir, ".git"))
	require.Equal(t, second, after("true"), "as in a git hook")

	t.Setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_NOSYSTEM", "1")
	t.Setenv("GIT_CONFIG_COUNT", "0")
	_, err := Commit(dir, "")
	require.ErrorContains(t, err, "safe.directory")
}
