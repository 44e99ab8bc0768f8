package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

func TestDeclaredGuaranteesOfHistories(t *testing.T) {
	// op returns an operation in the given second. A negative value is absent.
	op := func(f history.F) func(int, string, int, uint64) history.Op {
		return func(second int, key string, value int, revision uint64) history.Op {
			at := time.Duration(second) * time.Second
			op := history.Op{Index: int64(second), Process: second, F: f, Key: key, Invoke: at,
				Return: at + time.Second/10, Outcome: history.OK, Revision: revision}
			if f == history.Write {
				op.In = history.Int(value)
			} else if value >= 0 {
				op.Out = history.Int(value)
			}
			return op
		}
	}
	write, read := op(history.Write), op(history.Read)
	type ops = []history.Op
	stale := Options{Consistency: "stale-reads"}
	initial := Options{Consistency: "stale-reads=1s", Initial: history.Int(0)}
	lossy := Options{Consistency: "failover-loss", LossWindows: []record.Span{{From: 10 * time.Second, To: 20 * time.Second}}}
	for name, c := range map[string]struct {
		options Options
		ops     ops
		want    record.Verdict
	}{
		"initial value":         {initial, ops{read(1, "a", 0, 0), write(2, "a", 1, 0), read(20, "a", 1, 0)}, record.Pass},
		"initial value is lost": {initial, ops{read(20, "a", -1, 0)}, record.Violation},
		"stale key without a final read": {stale,
			ops{write(1, "a", 1, 0), write(2, "b", 1, 0), read(3, "b", -1, 0), read(20, "a", 1, 0)}, record.Inconclusive},
		"current key without a final read": {stale,
			ops{write(1, "a", 1, 0), write(2, "b", 1, 0), read(3, "b", 1, 0), read(4, "a", -1, 0), read(20, "a", 1, 0)},
			record.Pass},
		"ends during a failover": {lossy,
			ops{write(11, "a", 1, 0), read(12, "a", 1, 0), read(13, "a", -1, 0)}, record.Inconclusive},
		"ends after a failover": {lossy, ops{write(11, "a", 1, 0), read(12, "a", 1, 0), read(21, "a", -1, 0)}, record.Pass},
		"revision falls before a failover": {lossy,
			ops{write(1, "a", 1, 10), write(2, "a", 2, 5), read(30, "a", 2, 0)}, record.Violation},
		"revision falls at a failover": {lossy,
			ops{write(1, "a", 1, 10), write(21, "a", 2, 5), read(30, "a", 2, 5)}, record.Pass},
		"revision of a final read": {stale, ops{write(1, "a", 1, 10), read(20, "a", 1, 3)}, record.Violation},
		"revision of a stale read": {stale,
			ops{write(1, "a", 1, 10), write(2, "a", 2, 11), read(3, "a", 1, 10), read(20, "a", 2, 11)}, record.Pass},
	} {
		report := CheckHistory(t.Context(), c.ops, nil, c.options)
		require.Equal(t, c.want, report.Verdict, "%s: %v", name, report.Reasons)
	}
}

func TestNodesWithoutFinalRead(t *testing.T) {
	e := record.Evidence{Observations: []record.Observation{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}}, Ops: []history.Op{
		{F: history.Read, Node: "n1", Invoke: 1, Outcome: history.OK},
		{F: history.Read, Node: "n2", Invoke: 5, Outcome: history.OK},
		{F: history.Read, Node: "n3", Invoke: 5, Outcome: history.Fail},
	}}
	e.Timeline.Final = 5
	require.Equal(t, []string{"n1", "n3"}, withoutFinalRead(e))
}
