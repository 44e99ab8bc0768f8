package terminal

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a command that was printed to be pasted and does not run: by a name that the shell does not find, or with a
// path that it splits.
func TestWhatIsPrintedCanBePasted(t *testing.T) {
	p := ProgramOf([]string{"./my tools/coup"})
	require.Equal(t, "'./my tools/coup' sweep --seeds 1", p.Command("coup sweep --seeds 1"))
	require.Equal(t, "couple of things", p.Command("couple of things"))
	require.Equal(t, "`'./my tools/coup' doctor` tells", p.InText("`coup doctor` tells"))
}

// Catches the whole path in each command that is printed in PowerShell, which does not run it if there is a space in
// it.
func TestAProgramIsCalledByItsShortestName(t *testing.T) {
	home := t.TempDir()
	program := filepath.Join(home, "my tools", "coup.exe")
	require.NoError(t, os.Mkdir(filepath.Dir(program), 0o755))
	t.Chdir(home)
	t.Setenv("PATH", "")
	require.Equal(t, filepath.FromSlash("./my tools/coup.exe"), typed(program))
	t.Chdir(filepath.Dir(program))
	require.Equal(t, filepath.FromSlash("./coup.exe"), typed(program))
	t.Chdir(t.TempDir())
	require.Equal(t, program, typed(program))
	require.Equal(t, "coup", typed("coup"))

	program = filepath.Join(home, "coup")
	require.NoError(t, os.WriteFile(program, nil, 0o755))
	t.Setenv("PATH", home)
	require.Equal(t, "coup", typed(program))
}
