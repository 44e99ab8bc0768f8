package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches clients that keep using nodes that reject them, in systems where only the leader serves, and clients that
// abandon a node permanently or because of a cas mismatch.
func TestClientsFindTheServingNode(t *testing.T) {
	asked := func(switchOnFailure bool, refusal string) (leader, others int) {
		g := NewRegisters(Options{Seed: 1, Nodes: []string{"n1", "n2", "n3", "n4", "n5"}, MovesOn: switchOnFailure})
		for now := time.Duration(0); now < 20*time.Second; {
			next := g.Next(now)
			if next.Kind != Invoke {
				now = max(next.At, now+time.Millisecond)
				continue
			}
			e := history.Event{Process: next.Op.Process, Type: history.OK, F: next.Op.F, Key: next.Op.Key,
				Node: next.Op.Node, Time: now}
			if e.Node == "n3" {
				leader++
			} else {
				others++
				e.Type, e.Error = history.Fail, refusal
			}
			g.Completed(e)
		}
		return leader, others
	}
	leader, others := asked(true, "replica")
	require.Greater(t, leader, 3*others)
	require.Greater(t, others, 100, "all nodes are still asked")
	leader, others = asked(true, history.ErrorMismatch)
	require.Less(t, leader, others)
	leader, others = asked(false, "replica")
	require.Less(t, leader, others)
}
