package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// Catches a soak that accuses an at-least-once queue of a redelivery in a later window.
func TestRedeliveryInALaterWindow(t *testing.T) {
	empty := history.Event{Type: history.OK, F: history.Dequeue, Key: "q"}
	again := empty
	again.Value = history.Int(7)
	evidence := record.Evidence{Looks: []record.Look{{Read: empty, Run: 1, Again: again}}}
	for delivery, want := range map[string]int{model.AtLeastOnce: 0, model.ExactlyOnce: 1, model.AtMostOnce: 1} {
		j := checkState{evidence: evidence, options: Options{Queue: model.QueueGuarantee{Delivery: delivery}}}
		require.Len(t, j.durability().Told, want, delivery)
	}
}
