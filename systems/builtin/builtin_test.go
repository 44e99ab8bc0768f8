package builtin

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a file that is mistaken for the name of a system because its extension is in uppercase, as is common on
// Windows.
func TestFindTakesFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "STORE.TOML")
	require.NoError(t, os.WriteFile(path, []byte(`start = ["store"]`+"\n"+`client = ["client"]`), 0o644))
	found, err := Find(path)
	require.NoError(t, err)
	require.Equal(t, "STORE", found.Name())
}
