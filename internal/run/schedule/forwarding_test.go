package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

func TestResponsesAreLostRepeatedlyIfFollowersForwardWrites(t *testing.T) {
	fault, _ := catalogue.Find(loseResponse)
	for responder, want := range map[string]int{"n1": 1, "n2": forwardedLosses} {
		a := newAdaptive(Spec{Nodes: 3, Duration: time.Minute, Faults: []nemesis.Fault{fault}}, Run{})
		a.completed(&history.Op{F: history.Write, Outcome: history.OK, Asked: "n1", Node: "n1"}, 0)
		a.completed(&history.Op{F: history.Write, Outcome: history.OK, Asked: "n2", Node: responder}, 0)
		a.completed(&history.Op{F: history.Read, Outcome: history.OK, Asked: "n3", Node: "n3"}, 0)
		a.Begin(Baseline{})
		turn, first := a.rotation.next(0, time.Minute)
		moves, err := turn.play(dice{Rand: random.Stream(1, "episode"), Opening: true}, first)
		require.NoError(t, err)
		require.Len(t, moves, want)
	}
}
