package register

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"coup/checker/record"
	"coup/history"
)

// outcomeOf checks one key as a run does.
func outcomeOf(ops ...history.Op) KeyResult {
	result := Linearizability(context.Background(), record.Evidence{Ops: ops}, Options{Workers: 1})
	if len(result.Suspect) == 0 {
		return KeyResult{Outcome: Linearizable}
	}
	return result.Suspect[0]
}

// Catches a search that gives up where no search is needed. Even with many unknown-outcome writes of a few values, a
// read of a value that was never written is a violation, and a read of one that may have been written is not.
func TestAnUnwrittenValueNeedsNoSearch(t *testing.T) {
	var ops []history.Op
	for i := range 40 {
		ops = append(ops, maybeWrite(i, 1, int64(i%5)))
	}
	for i := range 40 {
		ops = append(ops, read(99, 10*i+10, 10*i+11, int64(i*2%5)))
	}
	for i := range ops {
		ops[i].Index = int64(2 * i)
	}
	require.Nil(t, findUnwrittenValue(ops))
	last := read(99, 1000, 1001, 7)
	last.Index = 1000
	result := Linearizability(t.Context(), record.Evidence{Ops: append(ops, last)}, Options{})
	require.Len(t, result.Suspect, 1)
	require.Equal(t, NotLinearizable, result.Suspect[0].Outcome)
	require.Contains(t, strings.Join(result.Suspect[0].Explanation, " "), "7")
}

func TestLinearizability(t *testing.T) {
	for _, c := range []struct {
		name string
		ops  []history.Op
		want Outcome
	}{
		{"nothing", nil, Linearizable},
		{"a new key is absent", []history.Op{readNothing(1, 1, 2)}, Linearizable},
		{"one after the other", []history.Op{write(1, 1, 2, 1), read(2, 3, 4, 1), cas(1, 5, 6, 1, 2), read(2, 7, 8, 2)},
			Linearizable},
		{"a stale read", []history.Op{write(1, 1, 2, 1), write(1, 3, 4, 2), read(2, 5, 6, 1)}, NotLinearizable},
		{"a lost write", []history.Op{write(1, 1, 2, 1), readNothing(2, 3, 4)}, NotLinearizable},
		{"a value from nowhere", []history.Op{write(1, 1, 2, 1), read(2, 3, 4, 7)}, NotLinearizable},
		{"a value from the future", []history.Op{read(2, 1, 2, 1), write(1, 3, 4, 1)}, NotLinearizable},
		{"a read during a write, either way", []history.Op{write(1, 1, 9, 1), readNothing(2, 2, 3), read(3, 4, 5, 1)},
			Linearizable},
		{"a read during a write, and back", []history.Op{write(1, 1, 9, 1), read(2, 2, 3, 1), readNothing(3, 4, 5)},
			NotLinearizable},
		{"touching intervals are concurrent", []history.Op{write(1, 1, 3, 1), readNothing(2, 3, 4)}, Linearizable},
		{"two cas from one value", []history.Op{write(1, 1, 2, 1), cas(1, 3, 6, 1, 2), cas(2, 3, 6, 1, 3)}, NotLinearizable},
		{"a cas of what is not there", []history.Op{write(1, 1, 2, 1), cas(1, 3, 6, 5, 2)}, NotLinearizable},
		{"a refused cas", []history.Op{write(1, 1, 2, 1), refusedCAS(1, 3, 6, 5, 2), read(2, 7, 8, 1)}, Linearizable},
		{"a refused cas of an absent key", []history.Op{refusedCAS(1, 3, 6, 5, 2)}, Linearizable},
		{"a cas refused without cause", []history.Op{write(1, 1, 2, 1), refusedCAS(1, 3, 6, 1, 2), read(2, 7, 8, 1)},
			NotLinearizable},
		{"a refused cas during a write", []history.Op{write(1, 1, 2, 1), write(2, 3, 9, 4), refusedCAS(1, 4, 5, 1, 2)},
			Linearizable},
		{"a refused cas took effect", []history.Op{write(1, 1, 2, 1), refusedCAS(1, 3, 4, 5, 2), read(2, 5, 6, 2)},
			NotLinearizable},
		{"a failed write took effect", []history.Op{write(1, 1, 2, 1), failed(write(1, 3, 4, 2)), read(2, 5, 6, 2)},
			NotLinearizable},
		{"a failed read says nothing", []history.Op{write(1, 1, 2, 1), failed(readNothing(1, 3, 4))}, Linearizable},
		{"an open write takes effect late", []history.Op{write(1, 1, 2, 1), maybeWrite(2, 3, 2), read(1, 50, 51, 1),
			read(1, 60, 61, 2)}, Linearizable},
		{"an open write never takes effect", []history.Op{write(1, 1, 2, 1), maybeWrite(2, 3, 2), read(1, 50, 51, 1)},
			Linearizable},
		{"an open write takes effect twice", []history.Op{write(1, 1, 2, 1), maybeWrite(2, 3, 2), read(1, 5, 6, 2),
			write(1, 7, 8, 3), read(1, 9, 10, 2)}, NotLinearizable},
		{"an open write takes effect too early", []history.Op{write(1, 1, 2, 1), read(1, 3, 4, 2), maybeWrite(2, 5, 2)},
			NotLinearizable},
		{"an open cas takes effect", []history.Op{write(1, 1, 2, 1), maybeCAS(2, 3, 1, 2), read(1, 5, 6, 2)}, Linearizable},
		{"an open cas cannot take effect", []history.Op{write(1, 1, 2, 1), maybeCAS(2, 3, 7, 2), read(1, 5, 6, 2)},
			NotLinearizable},
		{"an open write explains a refusal", []history.Op{write(1, 1, 2, 1), maybeWrite(2, 3, 2), refusedCAS(1, 5, 6, 1, 3)},
			Linearizable},
		{"an open cas enables a cas", []history.Op{write(1, 1, 2, 1), maybeCAS(2, 3, 1, 2), cas(1, 5, 6, 2, 3)},
			Linearizable},
	} {
		t.Run(c.name, func(t *testing.T) {
			result := outcomeOf(c.ops...)
			require.Equal(t, c.want, result.Outcome)
			require.Equal(t, c.want == Linearizable, linearizable(c.ops), "the plain search disagrees with the table")
			require.Equal(t, c.want == NotLinearizable, len(result.Explanation) > 0)
		})
	}
}

// linearizable reports whether a brute-force search finds a linearization.
func linearizable(ops []history.Op) bool { return referenceRegister.Explains(ops) }

// generateOps generates a small history of one key. Some results come from a correct register, and some do not.
func generateOps(t *rapid.T) []history.Op {
	var ops []history.Op
	count := rapid.IntRange(1, 7).Draw(t, "operations")
	values, unique := int64(0), rapid.Bool().Draw(t, "unique values")
	for i := range count {
		begin := rapid.IntRange(0, 20).Draw(t, "begin")
		end := begin + rapid.IntRange(0, 12).Draw(t, "took")
		known := func() int64 { return rapid.Int64Range(0, int64(count)).Draw(t, "value") }
		fresh := func() int64 {
			if values++; !unique {
				return rapid.Int64Range(1, 3).Draw(t, "any value")
			}
			return values
		}
		var op history.Op
		switch rapid.IntRange(0, 6).Draw(t, "kind") {
		case 0:
			op = write(i, begin, end, fresh())
		case 1:
			op = maybeWrite(i, begin, fresh())
		case 2:
			op = cas(i, begin, end, known(), fresh())
		case 3:
			op = maybeCAS(i, begin, known(), fresh())
		case 4:
			op = refusedCAS(i, begin, end, known(), fresh())
		case 5:
			op = failed(write(i, begin, end, fresh()))
		default:
			op = readNothing(i, begin, end)
			if v := known(); v > 0 {
				op.Out = history.Int(v)
			}
		}
		op.Revision = rapid.Uint64Range(0, 6).Draw(t, "revision")
		ops = append(ops, op)
	}
	slices.SortStableFunc(ops, func(a, b history.Op) int { return int(a.Invoke - b.Invoke) })
	for i := range ops {
		ops[i].Index = int64(i)
	}
	return ops
}

// Catches an incorrect search, relevant operations that are dropped, a revision order that is accepted without proving
// anything, and a minimized history that is not the shortest failing prefix.
func TestLinearizabilityAgreesWithTheReference(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ops := generateOps(t)
		want := linearizable(ops)
		require.Equal(t, want, outcomeOf(ops...).Outcome == Linearizable)
		if orderedByRevision(relevant(ops)) {
			require.True(t, want, "what is certified must be linearizable")
		}
		if want {
			return
		}
		small := shrink(context.Background(), relevant(ops), budget{time.Minute, 1 << 20})
		require.False(t, linearizable(small))
		ended := slices.DeleteFunc(slices.Clone(small), func(op history.Op) bool { return op.Return == history.Never })
		require.NotEmpty(t, ended)
		last := slices.MaxFunc(ended, func(a, b history.Op) int { return int(a.Return - b.Return) }).Return
		require.True(t, linearizable(until(small, last-1)), "a shorter beginning is broken, too")
		require.False(t, linearizable(drawable(small)), "what is drawn must be broken, too")
	})
}

// wide returns a history that only an expensive search can check: n concurrent writes that no read observed, two of
// which write the same value, and a read that nothing explains.
func wide(n int) []history.Op {
	var ops []history.Op
	for i := range n {
		ops = append(ops, write(i, i, 10_000, int64(max(i, 1))))
	}
	return append(ops, read(n, 20_000, 20_001, int64(n+1)))
}

// Catches a checker that treats giving up as a definite result, and one that never gives up.
func TestBudgetsEndInUnknown(t *testing.T) {
	check := func(ctx context.Context, options Options) KeyResult {
		options.Workers, options.Search = 1, true
		return Linearizability(ctx, record.Evidence{Ops: wide(40)}, options).Suspect[0]
	}
	ctx := context.Background()
	result := check(ctx, Options{MaxMemory: 1 << 20})
	require.Equal(t, Unknown, result.Outcome)
	require.Contains(t, result.Reason, "1 MiB were not enough to search 41 operations")

	result = check(ctx, Options{KeyTimeout: time.Millisecond})
	require.Equal(t, Unknown, result.Outcome)
	require.Contains(t, result.Reason, "1ms were not enough")

	result = check(ctx, Options{Timeout: time.Millisecond})
	require.Equal(t, Unknown, result.Outcome)
	require.Contains(t, result.Reason, "the time limit for checking all keys was reached")

	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	require.Equal(t, Unknown, check(cancelled, Options{}).Outcome)
}

// Catches a check that gives up although the revision order proves the key linearizable, and an invalid proof that is
// accepted.
func TestRevisionsCertifyWhatCannotBeSearched(t *testing.T) {
	ops := wide(40)
	for i := range ops {
		ops[i].Revision = uint64(i + 1)
	}
	last := &ops[len(ops)-1]
	last.Out, last.Revision = history.Int(39), 40
	result := Linearizability(context.Background(), record.Evidence{Ops: ops}, Options{Workers: 1, MaxMemory: 1,
		Search: true})
	require.Equal(t, 1, result.OK)

	last.Out = history.Int(38)
	result = Linearizability(context.Background(), record.Evidence{Ops: ops}, Options{Workers: 1, MaxMemory: 1,
		Search: true})
	require.Equal(t, Unknown, result.Suspect[0].Outcome)
}

func TestKeysAreCheckedOnTheirOwn(t *testing.T) {
	var ops []history.Op
	for _, key := range []string{"a", "b", "c", "d", "e"} {
		for _, op := range []history.Op{write(1, 1, 2, 1), write(1, 3, 4, 2), read(2, 5, 6, 2)} {
			op.Key = key
			if key == "d" && op.F == history.Read {
				op.Out = history.Int(1)
			}
			ops = append(ops, op)
		}
	}
	result := Linearizability(context.Background(), record.Evidence{Ops: ops}, Options{Workers: 3})
	require.Equal(t, 5, result.Keys)
	require.Equal(t, 4, result.OK)
	require.Equal(t, 15, result.Ops)
	require.Len(t, result.Suspect, 1)
	require.Equal(t, "d", result.Suspect[0].Key)
}

// Catches an explanation that does not name the conflicting operations.
func TestExplanations(t *testing.T) {
	from := func(op history.Op, node string) history.Op {
		op.Node = node
		return op
	}
	for name, c := range map[string]struct {
		ops  []history.Op
		want string
	}{
		"stale read": {
			[]history.Op{write(3, 10_000, 10_001, 7), from(write(4, 11_800, 11_900, 9), "n4"),
				from(read(12, 12_200, 12_300, 7), "n2")},
			"Process 12 read 7 from n2 at 12.300 s, although process 4's write of 9 had been acknowledged by n4 at 11.900 s.",
		},
		"lost write": {
			[]history.Op{write(3, 1000, 1001, 7), readNothing(5, 2000, 2001)},
			"Process 5 read nothing from n1 at 2.001 s, although process 3's write of 7 had been acknowledged by n1 at 1.001 s.",
		},
		"read back": {
			[]history.Op{write(1, 0, 1, 1), maybeWrite(2, 2, 2), read(3, 1000, 1001, 2), read(5, 2000, 2001, 1)},
			"Process 5 read 1 from n1 at 2.001 s, although process 3 had read 2 from n1 at 1.001 s.",
		},
		"from nowhere": {
			[]history.Op{read(5, 2000, 2001, 1)},
			"Process 5 read 1 from n1 at 2.001 s, although no client ever wrote 1 to k.",
		},
		"a failure that took effect": {
			[]history.Op{write(1, 0, 1, 1), failed(write(3, 2, 3, 2)), read(5, 2000, 2001, 2)},
			"Process 5 read 2 from n1 at 2.001 s, although process 3's write of 2 had failed at n1 at 0.003 s.",
		},
		"cas of the past": {
			[]history.Op{write(1, 0, 1, 1), write(1, 2, 3, 2), cas(5, 1000, 1001, 1, 3)},
			"Process 5 changed 1 to 3, with a response from n1 at 1.001 s, although process 1's write of 2 had been acknowledged by n1 at 0.003 s.",
		},
		"written twice, and overwritten since": {
			[]history.Op{write(1, 0, 1, 1), write(1, 2, 3, 2), write(3, 4, 5, 1), write(4, 6, 7, 2), read(5, 1000, 1001, 1)},
			"Process 5 read 1 from n1 at 1.001 s, although process 4's write of 2 had been acknowledged by n1 at 0.007 s.",
		},
		"written again meanwhile, so that no single operation is to blame": {
			[]history.Op{write(1, 0, 1, 1), write(2, 4, 5000, 1), cas(3, 5, 6, 1, 2), cas(3, 7, 8, 1, 3),
				read(5, 1000, 1001, 1)},
			"Process 5 read 1 from n1 at 1.001 s, which no ordering of the earlier operations explains.",
		},
		"a cas that writes what it expects": {
			[]history.Op{cas(5, 1000, 1001, 1, 1)},
			"Process 5 changed 1 to 1, with a response from n1 at 1.001 s, although no client ever wrote 1 to k.",
		},
		"a cas beside what counts, which found an older value": {
			[]history.Op{write(1, 0, 1, 1), write(1, 2, 3, 2), cas(2, 4, 5, 2, 3), cas(3, 6, 8, 3, 4), read(4, 7, 9, 4),
				readNothing(5, 1000, 1001)},
			"Process 5 read nothing from n1 at 1.001 s, although process 2's cas of 3 had been acknowledged by n1 at 0.005 s.",
		},
		"no nodes": {
			[]history.Op{from(write(1, 0, 1, 1), ""), from(write(1, 2, 3, 2), ""), from(read(5, 1000, 1001, 1), "")},
			"Process 5 read 1 at 1.001 s, although process 1's write of 2 had been acknowledged at 0.003 s.",
		},
	} {
		t.Run(name, func(t *testing.T) {
			result := outcomeOf(append(c.ops, write(90, 90_000, 90_001, 90), read(91, 91_000, 91_001, 90))...)
			require.Equal(t, NotLinearizable, result.Outcome)
			require.Equal(t, c.want, result.Explanation[0])
			require.NotContains(t, strings.Join(result.Explanation, "\n"), "process 9", "what came later has no part in it")
			require.NotContains(t, strings.Join(result.Explanation, "\n"), "These 1 ")
		})
	}
}

// Catches a page that is missing, that grows without bound, or that hides faults and leaders.
func TestPages(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "linearizability")
	ops := []history.Op{write(1, 1, 2, 1), write(1, 3, 4, 2)}
	for i := range 3 {
		ops = append(ops, maybeWrite(10+i, 5, int64(100+i)), maybeCAS(100+i, 5, 77, int64(200+i)))
	}
	ops = append(ops, refusedCAS(3, 6, 7, 66, 300), read(2, 8, 9, 1))
	for i := range ops {
		ops[i].Key, ops[i].Index = "a/b", int64(i)
	}
	evidence := record.Evidence{
		Ops: ops,
		Faults: []record.Fault{{Name: "kill-leader", Attempt: record.Installed, Begun: at(2), From: at(3),
			To: at(6), Cleared: record.Never}},
		Observations: []record.Observation{{Time: at(4), Node: "n3", Role: "leader", Term: 17}},
	}
	result := Linearizability(t.Context(), evidence, Options{Pages: dir, Workers: 1})
	require.Equal(t, NotLinearizable, result.Suspect[0].Outcome)
	require.Equal(t, "a%2Fb.html", result.Suspect[0].Page)
	page, err := os.ReadFile(filepath.Join(dir, "a%2Fb.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), "kill-leader")
	require.Contains(t, string(page), "leads term 17")
	require.Contains(t, string(page), "read 1")
	require.Less(t, len(page), 1<<20)

	require.Empty(t, Linearizability(t.Context(), record.Evidence{Ops: ops[:2]}, Options{Pages: dir}).Suspect)
	require.Empty(t, visualize(t.Context(), "k", wide(mostDrawn), evidence, Options{Pages: dir}.withDefaults()))
}

// Catches a visualization that omits an observed write, or that would take too long to render.
func TestDrawableKeepsWhatWasSeen(t *testing.T) {
	ops := []history.Op{maybeWrite(0, 1, 1), read(1, 2, 3, 1)}
	for i := range 50 {
		ops = append(ops, maybeWrite(10+i, 5+i, int64(100+i)))
	}
	for i := range ops {
		ops[i].Index = int64(i)
	}
	left := drawable(ops)
	require.Len(t, left, 1+mostOpenDrawn)
	require.Equal(t, ops[:2], left[:2])
}
