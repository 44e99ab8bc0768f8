package progress

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a watch notification that a client buffered before the node was killed, and that is treated as a sign of life
// from that node.
func TestAHaltedNodeMayDeliverEarlierWatchEvents(t *testing.T) {
	reported := history.Op{F: history.Watch, Outcome: history.OK}
	require.False(t, provesRunning(reported))
	reported.Term = 3
	require.True(t, provesRunning(reported), "the node said its term with it")
	require.True(t, provesRunning(history.Op{F: history.Read, Outcome: history.OK}))
}
