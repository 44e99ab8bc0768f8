package process

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheProcessesOfABackgroundChildHaveALowerPriority(t *testing.T) {
	// The priority changes just after the start.
	const script = `for i in $(seq 500); do [ "$(nice)" -ge 5 ] && exit; sleep 0.01; done; exit 1`
	r, err := Child{Program: "sh", Arguments: []string{"-c", script}, Background: true}.Run(t.Context(), t.Context())
	require.NoError(t, err)
	require.Zero(t, r.ExitCode)
}

func TestOnlyABackgroundChildHasRelaxedTimers(t *testing.T) {
	runtime.LockOSThread() // all children start from this thread
	defer runtime.UnlockOSThread()
	slack := func(background bool) string {
		child := Child{Program: "cat", Arguments: []string{"/proc/self/timerslack_ns"}, Background: background}
		r, err := child.Run(t.Context(), t.Context())
		require.NoError(t, err)
		return string(r.Stdout)
	}
	usual := slack(false)
	require.Equal(t, "1000000\n", slack(true))
	require.Equal(t, usual, slack(false))
}
