package terminal

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a printed command that does not run when pasted, because the shell cannot find its name or splits its path.
func TestPrintedCommandsCanBePasted(t *testing.T) {
	p := ProgramOf([]string{"./my tools/coup"})
	require.Equal(t, "'./my tools/coup' sweep --seeds 1", p.Command("coup sweep --seeds 1"))
	require.Equal(t, "couple of things", p.Command("couple of things"))
	require.Equal(t, "`'./my tools/coup' doctor` tells", p.InText("`coup doctor` tells"))
}

// Catches printed commands that use the full path, which PowerShell does not run if it contains a space.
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

// The record of failures identifies a system file by this path, so two spellings would split one bug.
func TestALinkToTheWorkingDirectoryGivesTheSameRelativePath(t *testing.T) {
	target := t.TempDir()
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(target, link))
	name := filepath.Join("test", "coup.toml")
	for _, here := range []string{target, link} {
		t.Chdir(here)
		require.Equal(t, name, RelativePath(filepath.Join(target, name)))
		require.Equal(t, name, RelativePath(filepath.Join(link, name)))
		outside := filepath.Join(filepath.Dir(link), name)
		require.Equal(t, outside, RelativePath(outside))
	}
}
