package scenario

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches scenario files that are skipped, and patterns that stay unexpanded when the shell does not expand them.
func TestFindFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"one.txt", "two.txt", "notes.md", "more/three.TXT", "more/notes.md", "[a].txt"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, nil, 0o600))
	}
	for name, want := range map[string][]string{
		"notes.md": {"notes.md"},
		"more":     {"more/three.TXT"},
		"t*.txt":   {"two.txt"},
		"*o*":      {"more/three.TXT", "notes.md", "one.txt", "two.txt"},
		"[a].txt":  {"[a].txt"},
	} {
		found, err := FindFiles(name)
		require.NoError(t, err)
		for i := range found {
			found[i] = filepath.ToSlash(found[i])
		}
		require.Equal(t, want, found, name)
	}
	_, err := FindFiles("x*.txt")
	require.ErrorContains(t, err, "there is no scenario (*.txt) in x*.txt")
}
