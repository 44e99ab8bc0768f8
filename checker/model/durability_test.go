package model

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches data loss that goes unnoticed in a later window, and a write with an unknown outcome that is reported as
// lost.
func TestStoredDataIsCheckedLater(t *testing.T) {
	type events = []history.Event
	list := func(elements ...history.Value) history.Value { return history.ListOf(elements...) }
	n := func(v int) history.Value { return history.Int(v) }
	txn := func(f, key string, v history.Value) history.Value {
		return list(list(history.Text(f), history.Text(key), v))
	}
	pay := func(amount history.Int) history.Value {
		return list(list(history.Text("add"), history.Text("a"), -amount), list(history.Text("add"), history.Text("b"),
			amount))
	}
	both := func(a, b history.Value) history.Value {
		return list(list(history.Text("r"), history.Text("a"), a), list(history.Text("r"), history.Text("b"), b))
	}
	for name, c := range map[string]struct {
		made, open events // writes that were acknowledged, and writes with an unknown outcome
		read       history.Event
		may, not   []history.Value // values that a later read may return, and values that it may not
	}{
		"register": {
			made: events{{F: history.Write, Value: n(1)}, {F: history.CAS, Value: history.Pair{1, 2}}},
			open: events{{F: history.Write, Value: n(7)}, {F: history.CAS, Value: history.Pair{7, 8}},
				{F: history.CAS, Value: history.Pair{5, 6}}},
			read: history.Event{F: history.Read, Value: n(2)},
			may:  []history.Value{n(2), n(7), n(8)}, not: []history.Value{nil, n(1), n(6), n(9)},
		},
		"key of a session that is over": {
			made: events{{F: history.Write, Value: n(1)}, {F: history.Release}},
			read: history.Event{F: history.Read}, may: []history.Value{nil}, not: []history.Value{n(1)},
		},
		"set": {
			made: events{{F: history.Add, Value: n(1)}, {F: history.Add, Value: n(2)}},
			open: events{{F: history.Add, Value: n(3)}},
			read: history.Event{F: history.Read, Value: list(n(1), n(2))},
			may:  []history.Value{list(n(2), n(1)), list(n(3), n(1), n(2))},
			not:  []history.Value{nil, list(), list(n(2), n(3)), list(n(1), n(2), n(3), n(3)), list(n(1), n(2), n(4))},
		},
		"log": {
			made: events{{F: history.Append, Value: n(1)}, {F: history.Append, Value: n(2)}},
			open: events{{F: history.Append, Value: n(3)}},
			read: history.Event{F: history.Read, Value: list(n(1), n(2))},
			may:  []history.Value{list(n(1), n(2)), list(n(1), n(2), n(3))},
			not:  []history.Value{nil, list(n(1)), list(n(2), n(1)), list(n(3), n(1), n(2)), list(n(1), n(2), n(3), n(3))},
		},
		"lock": {
			read: history.Event{F: history.Acquire, Value: n(12)},
			may:  []history.Value{n(13), n(99)}, not: []history.Value{n(12), n(3), nil},
		},
		"lock without tokens": {read: history.Event{F: history.Acquire}, may: []history.Value{nil}},
		"list in transactions": {
			made: events{{F: history.Txn, Value: txn("append", "x", n(1))}},
			open: events{{F: history.Txn, Value: txn("append", "x", n(2))}},
			read: history.Event{F: history.Txn, Value: txn("r", "x", list(n(1)))},
			may:  []history.Value{txn("r", "x", list(n(1))), txn("r", "x", list(n(1), n(2)))},
			not:  []history.Value{txn("r", "x", nil), txn("r", "x", list(n(2), n(1))), nil},
		},
		"accounts": {
			made: events{{F: history.Txn, Value: pay(5)}, {F: history.Txn, Value: pay(2)}},
			open: events{{F: history.Txn, Value: pay(3)}},
			read: history.Event{F: history.Txn, Value: both(n(-7), n(7))},
			may:  []history.Value{both(n(-7), n(7)), both(n(-10), n(10))},
			not:  []history.Value{both(nil, nil), both(n(0), n(0)), both(n(-5), n(5))},
		},
	} {
		t.Run(name, func(t *testing.T) {
			key := "k1"
			if c.read.F == history.Txn {
				key = ""
			}
			var ops []history.Op
			for i, e := range append(events{}, append(c.made, c.open...)...) {
				op := history.Op{Index: int64(2 * i), Process: i, F: e.F, Key: key, In: e.Value, Node: "n2",
					Invoke: time.Duration(i) * time.Second, Return: time.Duration(i+1) * time.Second, Outcome: history.OK}
				if i >= len(c.made) {
					op.Outcome, op.Return = history.Info, history.Never
				}
				ops = append(ops, op)
			}
			c.read.Key, c.read.Type, c.read.Time = key, history.OK, 20*time.Second
			left := LeftBehind([]record.Stored{{Read: c.read}}, ops, 3, time.Minute)
			require.Len(t, left, 1)
			require.Equal(t, 80*time.Second, left[0].Read.Time)
			left[0].Faults = map[string]int{"split": 2}
			look := func(v history.Value) record.Finding {
				again := c.read
				again.Value = v
				return Durability(record.Evidence{Looks: []record.Look{{Stored: left[0], Again: again, Clock: time.Hour}},
					Faults: []record.Fault{{Name: "kill-all", Attempt: record.Installed}, {Name: "split", Attempt: record.Skipped}}})
			}
			for _, v := range c.may {
				require.Empty(t, look(v).Told, "%v", v)
			}
			for _, v := range c.not {
				found := look(v).Told
				require.Len(t, found, 1, "%v", v)
				require.Contains(t, found[0].Text, "Faults in between: kill-all (1), split (2).")
				require.Contains(t, found[0].Text, "80.0s", "when it was there")
				require.Contains(t, found[0].Text, "1h0m20s", "when it was not")
			}
			if len(c.made) > 0 && c.read.Value != nil {
				require.Regexp(t, `Process \d had written it through n2 by 6\d\.0s\.`, look(c.not[0]).Told[0].Text)
			}
		})
	}
}

// Catches a drained queue that may deliver an element again in a later window, and one that is accused although the
// element had never been delivered.
func TestADrainedQueueStaysDrained(t *testing.T) {
	ops := sequentialQueue(1, -1, 0, 2)
	ops[3].Outcome, ops[3].Return = history.Info, history.Never
	dequeue := func(v history.Value) history.Event {
		return history.Event{Type: history.OK, F: history.Dequeue, Key: ops[0].Key, Value: v}
	}
	stored := LeftBehind([]record.Stored{{Read: dequeue(nil)}}, ops, 1, 0)[0]
	violations := func(again history.Event) int {
		return len(Durability(record.Evidence{Looks: []record.Look{{Stored: stored, Again: again}}}).Told)
	}
	require.Zero(t, violations(dequeue(nil)))
	require.Zero(t, violations(dequeue(history.Int(2))))
	require.Equal(t, 1, violations(dequeue(history.Int(1))))
	stored.Read = dequeue(history.Int(2))
	require.Zero(t, violations(dequeue(nil)), "it is empty again")
	require.Equal(t, 1, violations(history.Event{Type: history.Info, F: history.Dequeue, Error: history.ErrorImpossible}))
}
