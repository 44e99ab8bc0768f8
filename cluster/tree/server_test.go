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
		require.Equal(t, want, Served{}.overdue(&cluster.Death{Exit: exit, At: time.Now().Add(-2 * replaceBound)}), exit)
	}
}

// Catches a false alarm for a supervisor such as Patroni, which may rewind the data for minutes before the restart.
func TestAParentHasAsLongAsAStartMayTake(t *testing.T) {
	ended := &cluster.Death{Exit: "exit status 0", At: time.Now().Add(-10 * time.Minute)}
	for ready, want := range map[time.Duration]bool{0: true, 5 * time.Minute: true, time.Hour: false} {
		n := Served{ParentRestartTime: cluster.Traits{Start: ready}.ParentRestartTime()}
		require.Equal(t, want, n.overdue(ended), ready)
	}
	ended.Exit = "exit status 1"
	require.True(t, Served{ParentRestartTime: time.Hour}.overdue(ended))
}
