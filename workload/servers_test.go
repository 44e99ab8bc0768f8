package workload

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a node that is excused from the final reads because the warm-up sent it few reads, and one that is held to
// them although it serves only some keys.
func TestReadsAfterTheFirstFaultCountUntilOneFails(t *testing.T) {
	var s servers
	read := func(node string, times int, outcome history.Type) {
		for range times {
			s.invoked(Op{F: history.Read, Node: node})
			s.completed(history.Event{Type: outcome})
		}
	}
	read("busy", 10, history.OK)
	read("quiet", 4, history.OK)
	read("shard", 1, history.Fail)
	read("unknown", 4, history.OK)
	s.closed = true
	read("busy", 50, history.Fail)
	read("unknown", 1, history.Fail)
	for _, node := range []string{"quiet", "shard", "unknown"} {
		read(node, 20, history.OK)
	}
	require.Equal(t, []string{"busy", "quiet"}, s.reliable([]string{"busy", "quiet", "shard", "unknown"}))
}
