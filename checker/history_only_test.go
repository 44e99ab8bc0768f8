package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a history that passes without any successful operation, one that is blamed for information it does not
// contain, and a failed cas that is treated as a mismatch although the history does not say why it failed.
func TestAHistoryByItself(t *testing.T) {
	revised := func(op history.Op, revision uint64) history.Op {
		op.Revision = revision
		return op
	}
	on := func(key string, f history.F, begin int, in, out history.Value) history.Op {
		op := operation(1, begin, begin+1, f, in, out, history.OK)
		op.Key = key
		return op
	}
	elsewhere := revised(write(2, 3, 4, 2), 5)
	elsewhere.Key = "other"
	maybe := func(op history.Op) history.Op {
		op.Outcome, op.Return = history.Info, history.Never
		return op
	}
	grown := on("a", history.Add, 1, history.Int(1), nil)
	seen := on("a", history.Read, 3, nil, history.Int(1))
	stale := []history.Op{write(1, 1, 2, 1), write(1, 3, 4, 2), read(2, 5, 6, 1)}
	for name, c := range map[string]struct {
		ops    []history.Op
		damage []string
		want   record.Verdict
		reason string
	}{
		"one read is enough":    {[]history.Op{readNothing(1, 1, 2)}, nil, record.Pass, ""},
		"a stale read":          {stale, nil, record.Violation, "k is not linearizable. Process 2 read 1"},
		"a stale read, cut off": {stale, []string{"Cut."}, record.Violation, "k is not linearizable. Process 2 read 1"},
		"cut off":               {stale[:2], []string{"Cut."}, record.Inconclusive, "Cut."},
		"empty":                 {nil, nil, record.Inconclusive, "No operation succeeded"},
		"nothing succeeded": {[]history.Op{failed(write(1, 1, 2, 1)), maybeWrite(2, 1, 2)}, nil, record.Inconclusive,
			"No operation succeeded"},
		"a cas that just failed": {[]history.Op{write(1, 1, 2, 1), failed(cas(1, 3, 4, 1, 2)), read(1, 5, 6, 1)}, nil,
			record.Pass, ""},
		"a cas refused for no reason": {[]history.Op{write(1, 1, 2, 1), refusedCAS(1, 3, 4, 1, 2)}, nil, record.Violation,
			"k is not linearizable. Process 1 failed to change"},
		"the same value again": {[]history.Op{write(1, 1, 2, 1), write(1, 3, 4, 2), write(1, 5, 6, 1),
			read(2, 7, 8, 1)}, nil, record.Pass, ""},
		"revisions that rise": {[]history.Op{revised(write(1, 1, 2, 1), 5), revised(write(2, 3, 4, 2), 6),
			revised(read(2, 5, 6, 2), 6)}, nil, record.Pass, ""},
		"revisions that go back": {[]history.Op{revised(write(1, 1, 2, 1), 5), revised(write(2, 3, 4, 2), 3)}, nil,
			record.Violation, "The revision of k decreased: process 1 received revision 5 by 0.002 s"},
		"one revision for two": {[]history.Op{revised(write(1, 1, 2, 1), 5), revised(write(2, 1, 4, 2), 5)}, nil,
			record.Violation, "Revision 5 of k already existed, but process 2's write"},
		"one revision on two keys": {[]history.Op{revised(write(1, 1, 2, 1), 5), elsewhere, read(1, 50, 60, 1)}, nil, record.Pass, ""},
		"a counter that is only read": {[]history.Op{grown, seen, on("b", history.Read, 5, nil, history.Int(0))}, nil, record.Pass,
			""},
		"a text that was added last": {[]history.Op{grown, seen, maybe(on("a", history.Add, 5, history.Text("x"), nil))}, nil,
			record.Inconclusive, `a could not be checked: "x" was added, which is not an integer.`},
		"a counter that says nothing": {[]history.Op{grown, seen, on("a", history.Read, 5, nil, history.Text("many"))}, nil,
			record.Violation, "Process 1's read of a through n1 at 0.006 s got a response that no correct system could give"},
	} {
		t.Run(name, func(t *testing.T) {
			for i := range c.ops {
				c.ops[i].Index = int64(i)
			}
			report := CheckHistory(t.Context(), c.ops, c.damage, Options{Workers: 1})
			require.Equal(t, c.want, report.Verdict, "%+v", report.Reasons)
			if c.reason == "" {
				require.Empty(t, report.Reasons)
				return
			}
			require.Contains(t, report.Reasons[0].Text, c.reason)
		})
	}
}

// Catches a pass for operations that were never checked, because their model is unknown or does not support them.
func TestUnsupportedOperationsDoNotPass(t *testing.T) {
	ops := []history.Op{write(1, 1, 2, 1), read(2, 3, 4, 1)}
	for model, reason := range map[string]string{"kounter": `there is no model "kounter"`,
		"counter": "the counter model does not support the write operations"} {
		alone := CheckHistory(t.Context(), ops, nil, Options{Model: model})
		require.Equal(t, record.Inconclusive, alone.Verdict)
		require.Contains(t, alone.Reasons[0].Text, reason)
	}
	findings := find(t.Context(), record.Evidence{Ops: ops}, Options{Model: "kounter"})
	require.Zero(t, findings.Linearizability.Keys)
	require.Contains(t, findings.Objects.Unknown[0], "there is no model")
}

// Catches an isolation level that makes the checker skip everything but transactions, or check nothing at all.
func TestIsolationAppliesOnlyToTransactions(t *testing.T) {
	stale := []history.Op{write(1, 1, 2, 1), write(1, 3, 4, 2), read(2, 5, 6, 1)}
	transaction := func(key string, element history.Value) history.Op {
		read := history.ListOf(history.ListOf(history.Text("r"), history.Text("x"), element))
		op := operation(3, 7, 8, history.Txn, read, read, history.OK)
		op.Key = key
		return op
	}
	invented := transaction("t", history.ListOf(history.Int(1)))
	for name, c := range map[string]struct {
		ops  []history.Op
		want record.Verdict
	}{
		"registers, one stale":       {stale, record.Violation},
		"registers":                  {[]history.Op{stale[0], stale[2]}, record.Pass},
		"an invented element":        {[]history.Op{stale[0], invented}, record.Violation},
		"a stale read beside others": {append(stale[:3:3], transaction("t", nil)), record.Violation},
	} {
		report := CheckHistory(t.Context(), c.ops, nil, Options{Isolation: "serializable"})
		require.Equal(t, c.want, report.Verdict, "%s: %+v", name, report.Reasons)
	}
}
