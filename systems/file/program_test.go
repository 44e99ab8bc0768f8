package file

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a run that tests a stale build or that of another project, and a build that fails without a reason.
func TestLocalSourceIsAlwaysBuilt(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const description = `start = ["server"]
client = ["sh"]
program.server = ["sh", "-c", ". ./source", "{program}"]`
	build := func(project, source string) (string, error) {
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(project), "source"), []byte(source), 0o644))
		s, err := Read(project)
		require.NoError(t, err)
		return s.Program(t.Context(), "")
	}
	requireBuild := func(project, version, want string) string {
		path, err := build(project, "printf "+version+` >"$0"; chmod +x "$0"`)
		require.NoError(t, err)
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, want, string(content))
		return path
	}
	project := write(t, description)
	first := requireBuild(project, "1", "1")
	require.NotEqual(t, first, requireBuild(project, "2", "2"), "a running test may still need the first")
	require.Equal(t, first, requireBuild(project, "1", "1"))
	_, err := build(project, "echo no such library >&2; exit 1")
	require.ErrorContains(t, err, "no such library")
	_, err = build(project, "true")
	require.ErrorContains(t, err, "did not write")

	defer func(own []string) { inherited = own }(inherited)
	inherited = os.Environ() // as in a child process
	requireBuild(project, "3", "1")
	requireBuild(write(t, description), "4", "4")
}

func TestOnlyAPublishedModuleIsCached(t *testing.T) {
	for command, want := range map[string]bool{"env A=1 go install example.org/a@v1.0.0": true, "go install": false,
		"go install ./a@b": false, "go install example.org/a": false, "make install TAG=a@b": false} {
		require.Equal(t, want, installsRelease(strings.Fields(command)), command)
	}
}
