//go:build linux

package tree

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestAParentHasAMinuteAfterItStoppedItsServer(t *testing.T) {
	for exit, want := range map[string]bool{"exit status 0": false, "signal: terminated": false, "exit status 130": false,
		"exit status 1": true, "signal: aborted": true} {
		require.Equal(t, want, overdue(&cluster.Death{Exit: exit, At: time.Now().Add(-2 * replaceBound)}), exit)
	}
}
