package process

import (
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
