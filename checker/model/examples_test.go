package model

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
			"Process 3 through n1 read k at 0.004 s without 1, although process 1's add of it had been acknowledged by n1 at 0.002 s."},
		{"an element from nowhere", Set,
			[]history.Op{do(history.Add, 1, 1, 2, one, nil), do(history.Read, 3, 3, 4, nil, ints(1))},
			1, do(history.Read, 3, 3, 4, nil, ints(1, 7)),
			"Process 3 through n1 found 7 in k at 0.004 s, although no client ever wrote it."},
		{"reads that no order explains", Set,
			[]history.Op{do(history.Add, 1, 1, 9, one, nil), do(history.Add, 2, 1, 9, two, nil),
				do(history.Read, 3, 2, 5, nil, ints(1)), do(history.Read, 4, 2, 5, nil, ints(1, 2))},
			3, do(history.Read, 4, 2, 5, nil, ints(2)),
			"Process 4 through n1 read k at 0.005 s without 1, while process 3 saw that element at 0.005 s but missed one that the first read saw: the two reads diverge."},
		{"an entry that moved", Log,
			[]history.Op{do(history.Append, 1, 1, 9, one, nil), do(history.Append, 2, 1, 9, two, nil),
				do(history.Read, 3, 2, 5, nil, ints(1)), do(history.Read, 4, 6, 7, nil, ints(1, 2))},
			3, do(history.Read, 4, 6, 7, nil, ints(2, 1)),
			"Process 3 through n1 read 1 as entry 1 of k at 0.005 s, and process 4 read 2 there at 0.007 s."},
		{"a log that shrank", Log,
			[]history.Op{change(do(history.Append, 1, 1, 9, one, nil), addUnknown), do(history.Read, 3, 2, 5, nil, ints(1)),
				do(history.Read, 4, 6, 7, nil, ints(1))},
			2, do(history.Read, 4, 6, 7, nil, ints()),
			"Process 4 through n1 read k at 0.007 s and found fewer elements than process 3 had read by 0.005 s."},
		{"a sum that is too small", Counter,
			[]history.Op{do(history.Add, 1, 1, 2, two, nil), do(history.Add, 2, 1, 9, one, nil),
				do(history.Read, 3, 3, 4, nil, two)},
			2, do(history.Read, 3, 3, 4, nil, one),
			"Process 3 through n1 read 1 in k at 0.004 s, although the counter had been at least 2 ever since 0.003 s."},
		{"an element that overtook", Queue,
			[]history.Op{do(history.Enqueue, 1, 1, 2, one, nil), do(history.Enqueue, 1, 3, 4, two, nil),
				do(history.Dequeue, 2, 5, 6, nil, one), do(history.Dequeue, 2, 7, 8, nil, two)},
			2, do(history.Dequeue, 2, 9, 10, nil, one),
			"Process 2 through n1 dequeued 2 from k at 0.008 s, although 1 was ahead of it and was not dequeued before 0.009 s, by process 2."},
		{"a queue found empty", Queue,
			[]history.Op{do(history.Enqueue, 1, 1, 2, one, nil), do(history.Dequeue, 2, 1, 4, nil, nil)},
			1, do(history.Dequeue, 2, 3, 4, nil, nil),
			"Process 2 through n1 found k empty at 0.004 s, although it had been non-empty ever since 0.002 s."},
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
			"Process 1 through n1 acquired k at 0.002 s, although it had already acquired it by 0.002 s and never released it."},
		{"a lock that another took before it was given back", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, one), do(history.Acquire, 2, 3, 4, nil, two),
				change(do(history.Release, 1, 5, 6, one, nil), func(op *history.Op) { op.Outcome = history.Fail }),
				do(history.Release, 2, 7, 8, two, nil)},
			2, do(history.Release, 1, 5, 6, one, nil),
			"Process 2 through n1 acquired k at 0.004 s with token 2, although process 1 had held it with the lower token 1 and did not begin its successful release until 0.005 s."},
		{"a lease without a token that did not run out", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, nil), do(history.Acquire, 2, 3, 4, nil, nil),
				change(do(history.Release, 1, 5, 6, nil, nil), func(op *history.Op) { op.Outcome = history.Fail }),
				do(history.Release, 2, 7, 8, nil, nil)},
			2, do(history.Release, 1, 5, 6, nil, nil),
			"Process 2 through n1 acquired k at 0.004 s, although process 1 had held it since 0.002 s and did not begin its successful release until 0.005 s."},
		{"a lock that is held after it was given back", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, one), do(history.Release, 1, 3, 5, one, nil), held(2, 4, 6)},
			2, held(2, 6, 7),
			"Process 2 through n1 failed at 0.007 s to acquire k because it was reported as held, although no client can have held it since 0.005 s."},
		{"a lock that is given back twice", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, one), do(history.Release, 1, 3, 4, one, nil),
				change(do(history.Release, 1, 5, 6, one, nil), func(op *history.Op) { op.Outcome = history.Fail })},
			2, do(history.Release, 1, 5, 6, one, nil),
			"Process 1 through n1 released k at 0.006 s, although it did not hold it."},
		{"a token that goes back", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, two), do(history.Acquire, 2, 3, 4, nil, three)},
			1, do(history.Acquire, 2, 3, 4, nil, one),
			"Process 2 through n1 acquired k at 0.004 s with token 1, although process 1 had received the higher token 2 by 0.002 s."},
		{"a key that outlives its session", Ephemeral,
			[]history.Op{do(history.Write, 1, 1, 2, one, nil), do(history.Release, 1, 3, 4, nil, nil),
				do(history.Read, 2, 5, 6, nil, nil)},
			2, do(history.Read, 2, 5, 6, nil, one),
			"Process 2 through n1 found k at 0.006 s, although process 1 had ended its session by 0.004 s."},
		{"a key that goes before its session", Ephemeral,
			[]history.Op{do(history.Read, 2, 1, 2, nil, nil), do(history.Write, 1, 1, 4, one, nil),
				do(history.Read, 2, 5, 6, nil, one), do(history.Write, 1, 7, 8, two, nil)},
			2, do(history.Read, 2, 5, 6, nil, nil),
			"Process 2 through n1 found k gone at 0.006 s, although its session was still alive: process 1 wrote it again at 0.008 s."},
		{"a key that comes back", Ephemeral,
			[]history.Op{do(history.Write, 1, 1, 2, one, nil), do(history.Read, 2, 3, 4, nil, nil),
				do(history.Read, 3, 4, 6, nil, one)},
			2, do(history.Read, 3, 5, 6, nil, one),
			"Process 3 through n1 found k at 0.006 s, although it was gone for process 2 at 0.004 s."},
		{"a change that was not told", Watch,
			[]history.Op{
				change(do(history.Write, 1, 1, 2, one, nil), revise(5)), change(do(history.Write, 1, 3, 4, two, nil), revise(6)),
				change(do(history.Write, 1, 5, 6, three, nil), revise(8)),
				do(history.Watch, 2, 1, 9, nil, reported(ints(5, 1), ints(6, 2), ints(8, 3))),
			},
			3, do(history.Watch, 2, 1, 9, nil, reported(ints(5, 1), ints(8, 3))),
			"Process 2 through n1 missed revision 6 of k (value 2, which process 1 wrote), although it had received the surrounding revisions by 0.009 s."},
		{"a token given twice", Lock,
			[]history.Op{do(history.Acquire, 1, 1, 2, nil, two), do(history.Acquire, 1, 3, 4, nil, three)},
			1, do(history.Acquire, 1, 3, 4, nil, two),
			"Process 1 through n1 acquired k at 0.004 s with token 2, which process 1 also received at 0.002 s."},
		{"an element taken twice", Queue,
			[]history.Op{do(history.Enqueue, 1, 1, 2, one, nil), do(history.Enqueue, 1, 3, 4, two, nil),
				do(history.Dequeue, 2, 5, 6, nil, one), do(history.Dequeue, 2, 7, 8, nil, two)},
			3, do(history.Dequeue, 2, 7, 8, nil, one),
			"Process 2 through n1 dequeued 1 from k at 0.008 s, which process 2 had already dequeued by 0.006 s."},
		{"an element that nobody takes", Queue,
			[]history.Op{do(history.Enqueue, 1, 1, 2, one, nil), do(history.Enqueue, 1, 2, 4, two, nil),
				do(history.Dequeue, 2, 5, 6, nil, two)},
			1, do(history.Enqueue, 1, 3, 4, two, nil),
			"Process 2 through n1 dequeued 2 from k at 0.006 s, although 1 was ahead of it and was never dequeued."},
		{"a change told twice", Watch,
			[]history.Op{
				change(do(history.Write, 1, 1, 2, one, nil), revise(5)), change(do(history.Write, 1, 3, 4, one, nil), revise(6)),
				do(history.Watch, 2, 1, 9, nil, reported(ints(5, 1), ints(6, 1))),
			},
			2, do(history.Watch, 2, 1, 9, nil, reported(ints(5, 1), ints(6, 1), ints(6, 1))),
			"Process 2 through n1 was notified of revision 6 of k after revision 6, by 0.009 s."},
		{"the first change that was not told", Watch,
			[]history.Op{
				change(do(history.Write, 1, 1, 2, one, nil), revise(5)), change(do(history.Write, 1, 3, 4, two, nil), revise(6)),
				do(history.Watch, 2, 1, 9, history.Int(6), reported(ints(6, 2))),
			},
			2, do(history.Watch, 2, 1, 9, history.Int(5), reported(ints(6, 2))),
			"Process 2 through n1 missed revision 5 of k (value 1, which process 1 wrote), although it had received the surrounding revisions by 0.009 s."},
		{"a transaction that saw half of another", Registers,
			[]history.Op{txn(1, 1, 2, write("x", 1), write("y", 1)), txn(2, 3, 4, read("x", one), read("y", one))},
			1, txn(2, 3, 4, read("x", one), read("y", nil)),
			`Process 2 through n1 committed the transaction [["read","x",1],["read","y",null]] at 0.004 s, which no ordering of the earlier operations explains.`},
		{"a write whose answer says nothing", Registers,
			[]history.Op{do(history.Txn, 1, 1, 2, history.ListOf(read("y", nil), write("x", 1)), nil),
				txn(2, 3, 4, read("x", one))},
			1, txn(2, 3, 4, read("x", nil)),
			`Process 2 through n1 committed the transaction [["read","x",null]] at 0.004 s, which no ordering of the earlier operations explains.`},
		{"a text that lost its end", Texts,
			[]history.Op{do(history.Write, 1, 1, 2, history.Text("a"), nil), do(history.Append, 1, 3, 4, history.Text("b"), nil),
				do(history.Read, 2, 5, 6, nil, history.Text("ab"))},
			2, do(history.Read, 2, 5, 6, nil, history.Text("a")),
			`Process 2 through n1 read "a" in k at 0.006 s, which no ordering of the earlier operations explains.`},
		{"an id given twice to one", IDs,
			[]history.Op{do(history.Generate, 1, 1, 2, nil, one), do(history.Generate, 1, 3, 4, nil, two)},
			1, do(history.Generate, 1, 3, 4, nil, one),
			"Process 1 through n1 received the ID 1 at 0.004 s, but process 1 had received the same ID at 0.002 s."},
		{"an id given twice", IDs,
			[]history.Op{do(history.Generate, 1, 1, 2, nil, one), do(history.Generate, 2, 1, 2, nil, two)},
			1, do(history.Generate, 2, 1, 2, nil, one),
			"Process 2 through n1 received the ID 1 at 0.002 s, but process 1 had received the same ID at 0.002 s."},
	} {
		t.Run(c.name, func(t *testing.T) {
			good := c.algorithm(c.ops)
			require.Empty(t, append(append(good.Broken, good.Unknown...), good.Disputed...))
			c.ops[c.at] = c.bad
			bad := c.algorithm(c.ops)
			require.Empty(t, append(bad.Unknown, bad.Disputed...))
			if c.want != "" {
				require.Equal(t, []string{c.want}, bad.Broken)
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
