//go:build unix

package process

import (
	"context"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a build, or a compiler that it started, that outlives an interrupt.
func TestAnInterruptEndsTheWholeBuild(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, 0} { // 0 cancels the context instead
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		output, input, err := os.Pipe()
		require.NoError(t, err)
		defer output.Close()
		require.NoError(t, output.SetReadDeadline(time.Now().Add(30*time.Second)))
		build := exec.CommandContext(ctx, "sh", "-c", `(trap "" INT; echo; exec sleep 60) & wait`)
		build.Stdout = input
		result := make(chan error, 1)
		go func() { result <- RunBuild(build) }()
		_, err = output.Read(make([]byte, 1))
		require.NoError(t, err)
		if signal == 0 {
			cancel()
			require.Error(t, <-result)
		} else {
			require.NoError(t, syscall.Kill(os.Getpid(), signal))
			require.ErrorIs(t, <-result, ErrInterrupted)
		}
		require.NoError(t, input.Close())
		_, err = io.Copy(io.Discard, output)
		require.NoError(t, err, "a process of the build still has its output open")
	}
}
