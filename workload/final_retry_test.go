package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a correct cluster that is accused because chance sends each try to one of its former members.
func TestAFailedFinalReadGoesToTheNodeThatServes(t *testing.T) {
	nodes := []string{"n1", "n2", "n3", "n4", "n5", "n6", "n7"}
	tries := func(seed uint64, leader, server string) (perKey map[string]int) {
		g := NewFinalReads(FinalReadOptions{Seed: seed, Nodes: nodes, Leader: leader, Keys: []string{"a", "b", "c"}})
		perKey = map[string]int{}
		for now := time.Duration(0); len(g.Missing()) > 0 && now < time.Hour; now += time.Second {
			op := g.Next(now).Op
			perKey[op.Key]++
			result := history.Event{Process: op.Process, Type: history.Fail, Node: op.Node, Time: now}
			if op.Node == server {
				result.Type = history.OK
			}
			g.Completed(result)
		}
		require.Empty(t, g.Missing())
		return perKey
	}
	for seed := range uint64(200) {
		for _, count := range tries(seed, "n2", "n2") {
			require.LessOrEqual(t, count, 2)
		}
		tries(seed, "n3", "n2") // a wrong guess does not keep the reads from the others
	}
}
