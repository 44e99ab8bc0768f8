//go:build linux

package tree

import (
	"net"
	"os"
	"strings"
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

// Catches a search that stops before the last listener, and a connection that counts as one.
func TestAllListenersAreFoundAmongConnections(t *testing.T) {
	var ports []int
	for range 20 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer listener.Close()
		connection, err := net.Dial("tcp", listener.Addr().String())
		require.NoError(t, err)
		defer connection.Close()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	for _, port := range ports {
		require.NotEmpty(t, Served{First: os.Getpid(), Port: port}.listening())
	}
	const table = "header\n 0: 0100007F:0050 0:0 01 0:0 0:0 0 0 0 7 1\n"
	require.Empty(t, listenersIn(strings.NewReader(table), 80))
}
