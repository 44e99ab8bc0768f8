package pinned

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAChangedProgramIsReplacedByItsCopy(t *testing.T) {
	project, copies := t.TempDir(), t.TempDir()
	write := func(name, text string) string {
		require.NoError(t, os.WriteFile(filepath.Join(project, name), []byte(text), 0o755))
		return filepath.Join(project, name)
	}
	server, script, module, hidden := write("server", "1"), write("main.py", "1"), write("log.py", "1"), write("tool", "1")
	paths := []string{server, script, module, hidden}
	files, err := Keep(copies, paths)
	require.NoError(t, err)
	write("server", "1") // the same build
	program, arguments := files.Command(server, []string{"-u", script})
	require.Equal(t, []string{"-u", script, server}, append(arguments, program))

	require.NoError(t, os.Remove(server))
	write("log.py", "22")
	write("tool", "22")
	write("settings", "1")
	resumed, err := Keep(copies, paths)
	require.NoError(t, err)
	for _, f := range []*Files{files, resumed} {
		program, arguments = f.Command(server, []string{script})
		beside := filepath.Dir(arguments[0])
		for _, path := range []string{program, filepath.Join(beside, "log.py"), filepath.Join(beside, "settings")} {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			require.Equal(t, "1", string(text), path)
		}
		require.Equal(t, []string{module, server, hidden}, f.Changed())
		require.True(t, f.Replaces(module))
		require.False(t, f.Replaces(hidden), "no command names it")
		require.NoError(t, f.Unlink())
		require.NoFileExists(t, filepath.Join(beside, "settings"))
	}
}

func TestACopyFindsFilesFarAboveIt(t *testing.T) {
	project := t.TempDir()
	script := filepath.Join(project, "a/b/c/start.sh")
	require.NoError(t, os.MkdirAll(filepath.Dir(script), 0o755))
	require.NoError(t, os.WriteFile(script, nil, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(project, "server"), nil, 0o644))
	files, err := Keep(filepath.Join(project, "results"), []string{script})
	require.NoError(t, err)
	require.NoError(t, os.Remove(script))
	require.Zero(t, files.FirstUse())
	copied, _ := files.Command(script, nil)
	require.NotZero(t, files.FirstUse())
	require.FileExists(t, filepath.Join(copied, "../../../../server"))
}
