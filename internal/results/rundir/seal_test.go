package rundir

import (
	"bufio"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestASealRefusesALineBeyondTheLimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history.jsonl")
	require.NoError(t, os.WriteFile(path, []byte("{}\r\n\n{\"torn"), 0o644))
	seal, err := sealOf(path, -1)
	require.NoError(t, err)
	require.Equal(t, 1, seal.Lines)

	require.NoError(t, os.Truncate(path, 2*history.MaxEventSize))
	_, err = sealOf(path, -1)
	require.ErrorIs(t, err, bufio.ErrTooLong)
}
