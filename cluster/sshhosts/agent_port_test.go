//go:build linux

package sshhosts

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a run whose writes would reach a server that already listens on the machine's loopback.
func TestANodeDoesNotStartBesideAServerOnItsPort(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer other.Close()
	require.ErrorContains(t, requireFreePort(other.Addr().(*net.TCPAddr).Port), "another program listens")
	require.NoError(t, requireFreePort(0))
}
