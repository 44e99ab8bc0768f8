//go:build linux

package tree

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARedirectionDoesNotEraseTheLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), LogFile)
	output, file, err := openOutput(path)
	require.NoError(t, err)
	defer file.Close()
	script := exec.Command("sh", "-c", "echo crashed; echo restarting > /dev/stderr")
	script.Stdout, script.Stderr = file, file
	require.NoError(t, script.Run())
	output.flush()
	log, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "crashed\nrestarting\n", string(log))
}
