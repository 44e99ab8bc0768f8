package register

import (
	"cmp"
	"slices"

	"coup/checker/internal/hist"
	"coup/history"
)

// orderedByRevision reports whether ordering the operations on one key by revision yields a linearization. That is a
// proof that needs no search and does not depend on trusting the revisions. It fails if a relevant operation has no
// revision.
func orderedByRevision(ops []history.Op) bool {
	seen := make(map[history.Value]uint64) // revision of each value that was read
	for _, op := range ops {
		if op.Outcome == history.OK && op.F == history.Read && op.Out != nil {
			seen[op.Out] = op.Revision
		}
	}
	var order []hist.Ranked // within a revision, the write precedes the reads
	for _, op := range hist.Pointers(ops) {
		made := int(2 * op.Revision)
		switch {
		case op.Outcome == history.OK:
			if _, present := hist.ValueAfter(*op); present && op.Revision == 0 {
				return false
			}
			if op.F == history.Read {
				made++
			}
			order = append(order, hist.Ranked{Rank: made, Op: op})
		case hist.IsMismatch(*op):
			if op.Revision == 0 {
				return false
			}
			order = append(order, hist.Ranked{Rank: made + 1, Op: op})
		case op.Outcome == history.Info && op.F != history.Read:
			if held, _ := hist.ValueAfter(*op); seen[held] > 0 {
				order = append(order, hist.Ranked{Rank: int(2 * seen[held]), Op: op})
			}
		}
	}
	if len(hist.Reversals(order)) > 0 {
		return false
	}
	slices.SortStableFunc(order, func(a, b hist.Ranked) int {
		return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(a.Op.Invoke, b.Op.Invoke))
	})
	held := history.Value(history.Absent{})
	for _, r := range order {
		var ok bool
		if ok, held = hist.StepRegister(held, *r.Op); !ok {
			return false
		}
	}
	return true
}
