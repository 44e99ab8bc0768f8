package model

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/record"
	"coup/history"
)

func ints(all ...int64) history.List {
	var elements []history.Value
	for _, n := range all {
		elements = append(elements, history.Int(n))
	}
	return history.ListOf(elements...)
}

func do(f history.F, process, begin, end int, in, out history.Value) history.Op {
	return operation(process, begin, end, f, in, out, history.OK)
}

// Each checker accepts one history, and rejects with the expected reason another that differs in a single operation.
func TestObjects(t *testing.T) {
	one, two, three := history.Int(1), history.Int(2), history.Int(3)
	change := func(op history.Op, change func(*history.Op)) history.Op {
		change(&op)
		return op
	}
	addUnknown := func(op *history.Op) { op.Outcome, op.Return = history.Info, history.Never }
	held := func(process, begin, end int) history.Op {
		op := do(history.Acquire, process, begin, end, nil, nil)
		op.Outcome, op.Error = history.Fail, "held: another client has the lock"
		return op
	}
	line := func(index int64) func(*history.Op) { return func(op *history.Op) { op.Index = index } }
	revise := func(revision uint64) func(*history.Op) { return func(op *history.Op) { op.Revision = revision } }
	part := func(f, key string, v history.Value) history.Value {
		return history.ListOf(history.Text(f), history.Text(key), v)
	}
	read := func(key string, v history.Value) history.Value { return part("read", key, v) }
	write := func(key string, v int64) history.Value { return part("write", key, history.Int(v)) }
	txn := func(process, begin, end int, parts ...history.Value) history.Op {
		return do(history.Txn, process, begin, end, history.ListOf(parts...), history.ListOf(parts...))
	}
	reported := func(pairs ...history.Value) history.Value { return history.ListOf(pairs...) }
	for _, c := range []struct {
		name      string
		algorithm func([]history.Op) record.Finding
		ops       []history.Op
		at        int // the position of the operation that makes the history invalid
		bad       history.Op
		want      string
	}{
		{"a lost element", Set,
			[]history.Op{do(history.Add, 1, 1, 2, one, nil), do(history.Add, 2, 1, 9, two, nil),
				do(history.Read, 3, 3, 4, nil, ints(1))},
			2, do(history.Read, 3, 3, 4, nil, ints(2)),
			"missed-write n1 k at 4ms"},
		{"an element from nowhere", Set,
			[]history.Op{do(history.Add, 1, 1, 2, one, nil), do(history.Read, 3, 3, 4, nil, ints(1))},
			1, do(history.Read, 3, 3, 4, nil, ints(1, 7)),
			"unwritten-value n1 k at 4ms"},
		{"reads that no order explains", Set,
			[]history.Op{do(history.Add, 1, 1, 9, one, nil), do(history.Add, 2, 1, 9, two, nil),
				do(history.Read, 3, 2, 5, nil, ints(1)), do(history.Read, 4, 2, 5, nil, ints(1, 2))},
			3, do(history.Read, 4, 2, 5, nil, ints(2)),
			"divergent-reads n1 k at 5ms"},
		{"an entry that moved", Log,
			[]history.Op{do(history.Append, 1, 1, 9, one, nil), do(history.Append, 2, 1, 9, two, nil),
				do(history.Read, 3, 2, 5, nil, ints(1)), do(history.Read, 4, 6, 7, nil, ints(1, 2))},
			3, do(history.Read, 4, 6, 7, nil, ints(2, 1)),
			"divergent-reads n1 k at 7ms"},
		{"a log that shrank", Log,
			[]history.Op{change(do(history.Append, 1, 1, 9, one, nil), addUnknown), do(history.Read, 3, 2, 5, nil, ints(1)),
				do(history.Read, 4, 6, 7, nil, ints(1))},
			2, do(history.Read, 4, 6, 7, nil, ints()),
			"missed-write n1 k at 7ms"},
		{"a sum that is too small", Counter,
			[]history.Op{do(history.Add, 1, 1, 2, two, nil), do(history.Add, 2, 1, 9, one, nil),
				do(history.Read, 3, 3, 4, nil, two)},
			2, do(history.Read, 3, 3, 4, nil, one),
			"missed-write n1 k at 4ms"},
		{"an element that overtook", Queue,
			[]history.Op{do(history.Enqueue, 1, 1, 2, one, nil), do(history.Enqueue, 1, 3, 4, two, nil),
				do(history.Dequeue, 2, 5, 6, nil, one), do(history.Dequeue, 2, 7, 8, nil, two)},
			2, do(history.Dequeue, 2, 9, 10, nil, one),
			"queue-order n1 k at 8ms"},
		{"a queue found empty", Queue,
			[]history.Op{do(history.Enqueue, 1, 1, 2, one, nil), do(history.Dequeue, 2, 1, 4, nil, nil)},
			1, do(history.Dequeue, 2, 3, 4, nil, nil),
			"missed-write n1 k at 4ms"},
		{"two holders", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, nil), do(history.Release, 1, 3, 4, nil, nil),
				do(history.Acquire, 2, 2, 5, nil, nil)},
			2, do(history.Acquire, 2, 1, 2, nil, nil),
			""},
		{"a lock that its holder takes again", Lock,
			[]history.Op{
				change(do(history.Acquire, 1, 1, 2, nil, nil), line(0)), change(do(history.Release, 1, 2, 2, nil, nil), line(2)),
				change(do(history.Acquire, 1, 2, 2, nil, nil), line(4)), change(do(history.Release, 1, 2, 5, nil, nil), line(6)),
			},
			1, change(do(history.Release, 2, 2, 2, nil, nil), func(op *history.Op) { op.Index, op.Outcome = 2, history.Fail }),
			"mutex-held-twice n1 k at 2ms"},
		{"a lock that another took before it was given back", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, one), do(history.Acquire, 2, 3, 4, nil, two),
				change(do(history.Release, 1, 5, 6, one, nil), func(op *history.Op) { op.Outcome = history.Fail }),
				do(history.Release, 2, 7, 8, two, nil)},
			2, do(history.Release, 1, 5, 6, one, nil),
			"lock-held-twice n1 k at 4ms"},
		{"a lock without a token that is taken before a failed release", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, nil), do(history.Acquire, 2, 3, 4, nil, nil),
				change(do(history.Release, 1, 3, 6, nil, nil), func(op *history.Op) { op.Outcome = history.Fail }),
				do(history.Release, 2, 7, 8, nil, nil)},
			2, change(do(history.Release, 1, 5, 6, nil, nil), func(op *history.Op) { op.Outcome = history.Fail }),
			"mutex-held-twice n1 k at 4ms"},
		{"a lock that is held after it was given back", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, one), do(history.Release, 1, 3, 5, one, nil), held(2, 4, 6)},
			2, held(2, 6, 7),
			"lock-not-free n1 k at 7ms"},
		{"a lock that is given back twice", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, one), do(history.Release, 1, 3, 4, one, nil),
				change(do(history.Release, 1, 5, 6, one, nil), func(op *history.Op) { op.Outcome = history.Fail })},
			2, do(history.Release, 1, 5, 6, one, nil),
			"lock-not-held n1 k at 6ms"},
		{"a token that goes back", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, two), do(history.Acquire, 2, 3, 4, nil, three)},
			1, do(history.Acquire, 2, 3, 4, nil, one),
			"token-order n1 k at 4ms"},
		{"a key that outlives its session", Ephemeral,
			[]history.Op{do(history.Write, 1, 1, 2, one, nil), do(history.Release, 1, 3, 4, nil, nil),
				do(history.Read, 2, 5, 6, nil, nil)},
			2, do(history.Read, 2, 5, 6, nil, one),
			"session-key-kept n1 k at 6ms"},
		{"a key that goes before its session", Ephemeral,
			[]history.Op{do(history.Read, 2, 1, 2, nil, nil), do(history.Write, 1, 1, 4, one, nil),
				do(history.Read, 2, 5, 6, nil, one), do(history.Write, 1, 7, 8, two, nil)},
			2, do(history.Read, 2, 5, 6, nil, nil),
			"session-key-gone n1 k at 6ms"},
		{"a key that comes back", Ephemeral,
			[]history.Op{do(history.Write, 1, 1, 2, one, nil), do(history.Read, 2, 3, 4, nil, nil),
				do(history.Read, 3, 4, 6, nil, one)},
			2, do(history.Read, 3, 5, 6, nil, one),
			"session-key-kept n1 k at 6ms"},
		{"a change that was not told", Watch,
			[]history.Op{
				change(do(history.Write, 1, 1, 2, one, nil), revise(5)), change(do(history.Write, 1, 3, 4, two, nil), revise(6)),
				change(do(history.Write, 1, 5, 6, three, nil), revise(8)),
				do(history.Watch, 2, 1, 9, nil, reported(ints(5, 1), ints(6, 2), ints(8, 3))),
			},
			3, do(history.Watch, 2, 1, 9, nil, reported(ints(5, 1), ints(8, 3))),
			"watch-missed n1 k at 9ms"},
		{"a token given twice", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, two), do(history.Acquire, 1, 3, 4, nil, three)},
			1, do(history.Acquire, 1, 3, 4, nil, two),
			"token-order n1 k at 4ms"},
		{"an element taken twice", Queue,
			[]history.Op{do(history.Enqueue, 1, 1, 2, one, nil), do(history.Enqueue, 1, 3, 4, two, nil),
				do(history.Dequeue, 2, 5, 6, nil, one), do(history.Dequeue, 2, 7, 8, nil, two)},
			3, do(history.Dequeue, 2, 7, 8, nil, one),
			"duplicate-write n1 k at 8ms"},
		{"an element that nobody takes", Queue,
			[]history.Op{do(history.Enqueue, 1, 1, 2, one, nil), do(history.Enqueue, 1, 2, 4, two, nil),
				do(history.Dequeue, 2, 5, 6, nil, two)},
			1, do(history.Enqueue, 1, 3, 4, two, nil),
			"queue-skipped n1 k at 6ms"},
		{"a change told twice", Watch,
			[]history.Op{
				change(do(history.Write, 1, 1, 2, one, nil), revise(5)), change(do(history.Write, 1, 3, 4, one, nil), revise(6)),
				do(history.Watch, 2, 1, 9, nil, reported(ints(5, 1), ints(6, 1))),
			},
			2, do(history.Watch, 2, 1, 9, nil, reported(ints(5, 1), ints(6, 1), ints(6, 1))),
			"watch-order n1 k at 9ms"},
		{"the first change that was not told", Watch,
			[]history.Op{
				change(do(history.Write, 1, 1, 2, one, nil), revise(5)), change(do(history.Write, 1, 3, 4, two, nil), revise(6)),
				do(history.Watch, 2, 1, 9, history.Int(6), reported(ints(6, 2))),
			},
			2, do(history.Watch, 2, 1, 9, history.Int(5), reported(ints(6, 2))),
			"watch-missed n1 k at 9ms"},
		{"a transaction that saw half of another", registers,
			[]history.Op{txn(1, 1, 2, write("x", 1), write("y", 1)), txn(2, 3, 4, read("x", one), read("y", one))},
			1, txn(2, 3, 4, read("x", one), read("y", nil)),
			"not-linearizable n1 k at 4ms"},
		{"a write whose answer says nothing", registers,
			[]history.Op{do(history.Txn, 1, 1, 2, history.ListOf(read("y", nil), write("x", 1)), nil),
				txn(2, 3, 4, read("x", one))},
			1, txn(2, 3, 4, read("x", nil)),
			"not-linearizable n1 k at 4ms"},
		{"a text that lost its end", texts,
			[]history.Op{do(history.Write, 1, 1, 2, history.Text("a"), nil), do(history.Append, 1, 3, 4, history.Text("b"), nil),
				do(history.Read, 2, 5, 6, nil, history.Text("ab"))},
			2, do(history.Read, 2, 5, 6, nil, history.Text("a")),
			"not-linearizable n1 k at 6ms"},
		{"an id given twice to one", IDs,
			[]history.Op{do(history.Generate, 1, 1, 2, nil, one), do(history.Generate, 1, 3, 4, nil, two)},
			1, do(history.Generate, 1, 3, 4, nil, one),
			"duplicate-id n1 ids at 4ms"},
		{"an id given twice", IDs,
			[]history.Op{do(history.Generate, 1, 1, 2, nil, one), do(history.Generate, 2, 1, 2, nil, two)},
			1, do(history.Generate, 2, 1, 2, nil, one),
			"duplicate-id n1 ids at 2ms"},
	} {
		t.Run(c.name, func(t *testing.T) {
			good := c.algorithm(c.ops)
			require.Empty(t, append(append(good.Broken, good.Unknown...), good.Disputed...))
			c.ops[c.at] = c.bad
			bad := c.algorithm(c.ops)
			require.Empty(t, append(bad.Unknown, bad.Disputed...))
			if c.want != "" {
				require.Equal(t, c.want, checkertest.Facts(bad), bad.Broken)
			}
			require.Len(t, bad.Broken, 1)
		})
	}
}

// Catches a contradiction that is dated by the earlier of two responses, which makes it seem older than the fault that
// caused it.
func TestAContradictionHasTheTimeOfTheLaterResponse(t *testing.T) {
	one, two := history.Int(1), history.Int(2)
	for _, found := range []record.Finding{
		Set([]history.Op{do(history.Add, 1, 1, 9, one, nil), do(history.Add, 2, 1, 9, two, nil),
			do(history.Read, 3, 6, 7, nil, ints(1)), do(history.Read, 4, 2, 5, nil, ints(2))}),
		Set([]history.Op{do(history.Add, 1, 1, 9, one, nil), do(history.Add, 2, 1, 9, two, nil),
			do(history.Read, 4, 2, 5, nil, ints(2)), do(history.Read, 3, 6, 7, nil, ints(1))}),
		Log([]history.Op{do(history.Append, 1, 1, 9, one, nil), do(history.Append, 2, 1, 9, two, nil),
			do(history.Read, 3, 2, 5, nil, ints(1)), do(history.Read, 4, 6, 7, nil, ints(2, 1))}),
		IDs([]history.Op{do(history.Generate, 1, 1, 7, nil, one), do(history.Generate, 2, 2, 3, nil, one)}),
	} {
		require.Equal(t, []time.Duration{7 * time.Millisecond}, found.At, found.Broken)
	}
}
