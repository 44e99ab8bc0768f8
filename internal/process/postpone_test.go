//go:build unix

package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a signal that ends the program before it has cleaned up, and one that is lost.
func TestAPostponedSignalArrivesAfterTheWork(t *testing.T) {
	if os.Getenv("POSTPONE_CHILD") != "" {
		PostponeSignals(t.Context(), func(context.Context) { fmt.Println("no signal") })
		PostponeSignals(t.Context(), func(context.Context) {
			require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGTERM))
			time.Sleep(100 * time.Millisecond)
			fmt.Println("cleaned up")
		})
		fmt.Println("continued")
		return
	}
	child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	child.Env = append(os.Environ(), "POSTPONE_CHILD=1")
	out, err := child.Output()
	require.EqualError(t, err, "signal: terminated")
	require.Equal(t, "no signal\ncleaned up\n", string(out))
}
