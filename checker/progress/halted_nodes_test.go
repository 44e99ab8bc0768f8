package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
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

func TestANodeThatARoundHasHaltedMustNotRespond(t *testing.T) {
	kill := record.Fault{Name: "combination", Attempt: record.Installed, Healing: record.Healed, Halted: []string{"n2"},
		From: 2 * time.Second, To: 4 * time.Second}
	round := record.Fault{Name: "combination", Attempt: record.Installed, Healing: record.Healed, To: 8 * time.Second,
		Actions: []record.Fault{kill}}
	for at, responses := range map[time.Duration]int{time.Second: 0, 3 * time.Second: 1, 5 * time.Second: 0} {
		read := history.Op{F: history.Read, Outcome: history.OK, Node: "n2", Invoke: at, Return: at + time.Millisecond}
		evidence := record.Evidence{Faults: []record.Fault{round}, Ops: []history.Op{read}}
		require.Len(t, HaltedNodeResponses(evidence), responses, at)
	}
}
