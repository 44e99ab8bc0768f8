package register

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// withDeletes turns the writes of one value into deletes, and its observations into those of an absent key.
func withDeletes(ops []history.Op, deleted history.Int) []history.Op {
	var changed []history.Op
	for _, op := range ops {
		old, wanted := hist.Arguments(&op)
		switch {
		case op.F == history.Write && wanted == deleted:
			op.F, op.In = history.Delete, nil
		case op.F == history.CAS && wanted == deleted:
			continue
		case op.F == history.CAS && old == deleted:
			op.In = history.ChangeOf(nil, wanted)
		case op.Out == deleted:
			op.Out = nil
		}
		if op.Held == deleted {
			op.Held = history.Absent{}
		}
		changed = append(changed, op)
	}
	return changed
}

// A printed proof must be a contradiction by itself, and must remain one whichever of the omitted changes are put back.
// Catches a proof that accuses a correct read because it omits the delete or the write that explains it.
func TestPrintedProofsAreContradictions(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 5))
	proofs, deletes := 0, 0
	for i := range 6000 {
		ops := [](func(*rand.Rand) []history.Op){randomRegister, repeating}[i%2](random)
		if i%3 > 0 {
			ops = withDeletes(ops, history.Int(1+random.IntN(2)))
		}
		outcome, c := decide(t.Context(), ops, crossCheckTime)
		if outcome != NotLinearizable {
			continue
		}
		found := prove(t.Context(), ops, c, DefaultBudget())
		lines, _, _ := found.explain(record.Evidence{})
		require.False(t, linearizable(asWrites(found.ops)), "%q is no contradiction in %s", lines, describeAll(ops))
		var omitted []history.Op
		for _, op := range ops {
			if op.F != history.Read && op.Outcome != history.Fail &&
				!slices.ContainsFunc(found.ops, func(shown history.Op) bool { return shown.Index == op.Index }) {
				omitted = append(omitted, op)
			}
		}
		explained := slices.ContainsFunc(subsets(omitted), func(more []history.Op) bool {
			return linearizable(asWrites(slices.Concat(found.ops, more)))
		})
		require.False(t, explained, "omitted changes explain %q in %s", lines, describeAll(ops))
		if proofs++; slices.ContainsFunc(found.ops, func(op history.Op) bool { return op.F == history.Delete }) {
			deletes++
		}
	}
	require.Greater(t, proofs, 500)
	require.Greater(t, deletes, 50)
}

// subsets returns all subsets of the operations, each as acknowledged within its recorded times.
func subsets(ops []history.Op) [][]history.Op {
	all := [][]history.Op{nil}
	for _, op := range ops {
		op.Outcome = history.OK
		for _, without := range all {
			all = append(all, append(slices.Clip(without), op))
		}
	}
	return all
}

func describeAll(ops []history.Op) (text string) {
	for _, op := range ops {
		text += "\n" + string(op.Outcome) + ": " + hist.Describe(op)
	}
	return text
}
