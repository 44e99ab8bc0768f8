package schedule

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
)

func TestATourEndsAtAKnownLeader(t *testing.T) {
	nodes := []string{"n1", "n2", "n3"}
	trip := tour{nodes, map[string][]string{"kill-leader": nodes}}
	for _, target := range nodes[:2] {
		e := nemesis.Event{Fault: "kill-leader",
			Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{target}},
			Leaders: []string{"n2"}}
		trip.visit(e)
		require.Equal(t, target != "n2", trip.unfinished(e.Fault))
	}
}
