//go:build linux

package tree

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// logOf returns the log of a shell script.
func logOf(t *testing.T, lineBuffered bool, text string) string {
	path := filepath.Join(t.TempDir(), LogFile)
	output, err := openOutput(filepath.Dir(path), 1, lineBuffered)
	require.NoError(t, err)
	defer output.release()
	script := exec.Command("sh", "-c", text)
	script.Stdout, script.Stderr = output.stdout, output.stderr
	require.NoError(t, script.Run())
	output.flush()
	log, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(log)
}

func TestARedirectionDoesNotEraseTheLog(t *testing.T) {
	require.Equal(t, "crashed\nrestarting\n", logOf(t, false, "echo crashed; echo restarting > /dev/stderr"))
}

func TestLineBufferedOutputIsAPlainTerminal(t *testing.T) {
	require.Equal(t, "index broken\n", logOf(t, true, `test -t 1 && printf '\033[31mindex\033[0m broken\n'`))
}
