package consistency

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/guarantee"
	"coup/checker/record"
)

// Catches a loss that is not allowed when the server behind one endpoint changes, and one that is allowed only because
// a status request to one of two primaries failed.
func TestWindowsOnEndpoints(t *testing.T) {
	g, err := guarantee.Parse("failover-loss")
	require.NoError(t, err)
	status := func(second time.Duration, node, server string) record.Observation {
		o := record.Observation{Asked: second * time.Second, Time: second * time.Second, Node: node}
		if o.Role, o.Server = "leader", server; server == "" {
			o.Role, o.Error = "", "timeout"
		}
		return o
	}
	e := record.Evidence{Endpoints: []record.Endpoint{{Node: "n1"}, {Node: "n2"}}, Timeline: record.Timeline{End: time.Hour},
		Observations: []record.Observation{status(0, "n1", "a"), status(0, "n2", "b"), status(10, "n1", ""),
			status(20, "n1", "a")}}
	require.Empty(t, Windows(e, g, 0))
	e.Observations[3].Server = "c"
	windows := Windows(e, g, 0)
	require.Len(t, windows, 1)
	require.Equal(t, record.Span{From: 10 * time.Second, To: 22 * time.Second}, windows[0].Span)

	// n1 is a name that follows the primary. Once it leads to n2's server, there are no two primaries.
	replica := record.Observation{Node: "n2", Role: "follower"}
	e.Observations = []record.Observation{status(0, "n1", "a"), replica, status(10, "n2", "b"), status(11, "n1", "b")}
	windows = Windows(e, g, 0)
	require.Len(t, windows, 1)
	require.Equal(t, 11*time.Second, windows[0].To)
}
