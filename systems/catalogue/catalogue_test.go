package catalogue

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a setting that cannot be found by name or has no description, and stale files that an earlier run unpacked.
func TestEachSettingIsFound(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	require.NotEmpty(t, Settings())
	for _, s := range Settings() {
		path, err := Find(s.Name)
		require.NoError(t, err)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		product, _, _ := strings.Cut(s.Name, "/")
		ours, err := os.ReadFile(filepath.Join(product, filepath.Base(path)))
		require.NoError(t, err)
		require.Equal(t, string(ours), string(text))
		require.True(t, strings.HasPrefix(string(text), "# "+s.About+"\n") && strings.HasSuffix(s.About, "."),
			"%s does not begin with a sentence on what it is", path)
		again, err := Find(s.Name)
		require.NoError(t, err)
		require.Equal(t, path, again)
	}
}

// Catches an error for a wrong name that does not list the valid ones.
func TestAProductTellsItsSettings(t *testing.T) {
	_, err := Find("postgresql/none")
	require.EqualError(t, err,
		"there is no system postgresql/none: use one of postgresql, postgresql/read-committed, "+
			"postgresql/repeatable-read, postgresql/serializable, postgresql/sql")
	path, err := Find("store.toml")
	require.NoError(t, err)
	require.Empty(t, path)
}
