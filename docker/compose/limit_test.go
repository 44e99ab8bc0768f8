package compose

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnOversizedComposeFileIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(path, nil, 0o644))
	require.NoError(t, os.Truncate(path, 16<<20+1))
	_, err := Open(t.Context(), path)
	require.ErrorContains(t, err, "larger than the limit of 16 MiB")
}
