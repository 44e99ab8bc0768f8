package endpoints

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a restart that is taken for a failover, and would excuse a loss, and a failover that is taken for a restart.
func TestARestartIsNoNewPrimary(t *testing.T) {
	var endpoint target
	start := time.Now()
	see := func(second time.Duration, server string, uptime time.Duration) string {
		return endpoint.identify(status{server: server, uptime: new(uptime * time.Second)}, start.Add(second*time.Second))
	}
	require.Equal(t, "a", see(0, "a", 0))
	require.Equal(t, "a", see(10, "b", 7))
	require.Equal(t, "a", see(60, "b", 57))
	require.Equal(t, "c", see(70, "c", 30))
	require.Equal(t, "d", endpoint.identify(status{server: "d"}, start.Add(time.Hour)))
}
