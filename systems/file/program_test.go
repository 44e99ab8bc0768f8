package file

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/systems"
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

// Catches a run that builds a program, and then tests an old copy beside the system file or in PATH.
func TestStartMustNotRunAnotherBuild(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for start, stale := range map[string]bool{`"./kv"`: true, `"sh", "start.sh"`: true, `"sh", "-c", "cd . && ./kv"`: true,
		`"kv"`: false, `"sh", "start.sh", "kv"`: false, `"sh", "-c", "echo kv"`: false} {
		for _, content := range []string{"old", "new"} {
			project := write(t, "start = ["+start+`]
client = ["sh"]
program.kv = ["cp", "source", "{program}"]`)
			dir := filepath.Dir(project)
			t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
			for name, text := range map[string]string{"source": "new", "kv": content, "start.sh": "exec kv --data ."} {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
			}
			s, err := Read(project)
			require.NoError(t, err)
			if _, err = s.Program(t.Context(), ""); stale && content == "old" {
				require.ErrorContains(t, err, "not this build", start)
			} else {
				require.NoError(t, err, start)
			}
		}
	}
}

func TestStartMayRunTheFileFromWhichTheBuildIsDerived(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	s, err := Read(write(t, `start = ["./kv"]
client = ["sh"]
program.kv = ["sh", "-c", "echo new >kv; sed s/new/stripped/ kv >{program}; chmod +x {program}"]`))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "kv"), []byte("old"), 0o755))
	_, err = s.Program(t.Context(), "")
	require.NoError(t, err)
}

// Catches the log of a client's build that is left in the temporary directory, where CI does not keep it.
func TestTheLogOfAClientThatFailsToBuildIsAmongTheResults(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	s, err := Read(write(t, `start = ["sh"]
client = ["client"]
program.client = ["sh", "-c", "echo no such package; exit 1", "{program}"]`))
	require.NoError(t, err)
	results := t.TempDir()
	require.ErrorContains(t, s.Check(systems.Settings{Results: results}), filepath.Join(results, "builds"))
}
