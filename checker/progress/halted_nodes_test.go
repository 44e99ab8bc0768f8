package progress

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a watch notification that a client buffered before the node was killed, and that is treated as a sign of life
// from that node.
func TestAHaltedNodeMayDeliverEarlierWatchEvents(t *testing.T) {
	told := history.Op{F: history.Watch, Outcome: history.OK}
	require.False(t, provesRunning(told))
	told.Term = 3
	require.True(t, provesRunning(told), "the node said its term with it")
	require.True(t, provesRunning(history.Op{F: history.Read, Outcome: history.OK}))
}
