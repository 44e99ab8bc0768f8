package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// Catches a report of lost writes that omits their number, or that counts writes which were never acknowledged or came
// after the last read.
func TestLostWritesAreSummarized(t *testing.T) {
	element := func(process, begin, end int, of history.F, v int, outcome history.Type) history.Op {
		return operation(process, begin, end, of, history.Int(v), nil, outcome)
	}
	evidence := record.Evidence{Faults: []record.Fault{fault("split", 10, 40), fault("kill-leader", 50, 60)}, Ops: []history.Op{
		element(1, 1, 2, history.Add, 1, history.OK), element(2, 11, 12, history.Add, 2, history.OK),
		element(2, 13, 14, history.Add, 3, history.OK), element(2, 15, 16, history.Add, 4, history.Info),
		element(3, 15, 16, history.Add, 5, history.Fail),
		operation(1, 70, 71, history.Read, nil, history.ListOf(history.Int(1)), history.OK),
		element(1, 72, 73, history.Add, 6, history.OK),
	}}
	require.Equal(t, "2 of 3 acknowledged elements are missing from the final reads of k. They were acknowledged by n1, "+
		"from 0.012 s to 0.014 s, and split began at 0.010 s.", model.LostWrites(evidence).Text)
	report := Check(t.Context(), evidence, Options{Model: "set"})
	require.Equal(t, model.LostWrites(evidence).Text, report.Reasons[1].Text)
	evidence.Ops = evidence.Ops[:1]
	require.Empty(t, model.LostWrites(evidence).Text)
	evidence.Ops = append(evidence.Ops, operation(1, 3, 4, history.Read, nil, nil, history.OK),
		operation(1, 5, 6, history.Read, nil, history.Int(1), history.OK))
	require.Empty(t, model.LostWrites(evidence).Text, "a counter has no elements")
}
