package guarantee

import (
	"slices"
	"time"

	"coup/history"
)

// Converged reports whether the reads that began at or after since agree with each other, and reflect the acknowledged
// writes among ops. ops may be the end of a history. It only tells a run when to stop waiting for the replicas: the
// verdict comes from the reads that follow.
func Converged(ops []history.Op, since time.Duration) bool {
	writes, first := map[string][]*history.Op{}, map[string]*history.Op{}
	for i := range ops {
		switch op := &ops[i]; {
		case op.F != history.Read && op.Outcome != history.Fail:
			writes[op.Key] = append(writes[op.Key], op)
		case op.F != history.Read || op.Outcome != history.OK || op.Invoke < since:
		case first[op.Key] == nil:
			first[op.Key] = op
		case op.Out != first[op.Key].Out && !sameElements(op.Out, first[op.Key].Out):
			return false
		}
	}
	for key, read := range first {
		if !reflects(read.Out, writes[key]) {
			return false
		}
	}
	return true
}

// elements returns the elements of a set, and whether the value is one. A set that does not exist is empty.
func elements(v history.Value) (all map[history.Value]bool, ok bool) {
	list, ok := v.(history.List)
	all = map[history.Value]bool{}
	for _, e := range list.Elements() {
		all[e] = true
	}
	return all, ok || v == nil
}

func sameElements(a, b history.Value) bool {
	one, isSet := elements(a)
	other, alsoSet := elements(b)
	for e := range one {
		if !other[e] {
			return false
		}
	}
	return isSet && alsoSet && len(one) == len(other)
}

// reflects reports whether the result of a read can be the state after all these writes to its key.
func reflects(found history.Value, writes []*history.Op) bool {
	has, _ := elements(found)
	var latest *history.Op // the acknowledged write to a register that began last
	for _, w := range writes {
		switch {
		case w.Outcome != history.OK:
		case w.F == history.Add && !has[w.In]:
			return false
		case w.F != history.Add && (latest == nil || w.Invoke > latest.Invoke):
			latest = w
		}
	}
	return latest == nil || slices.ContainsFunc(writes, func(w *history.Op) bool {
		return w.Return >= latest.Invoke && written(w) == found
	})
}

// written returns what a read finds after a write to a register.
func written(w *history.Op) history.Value {
	switch in := w.In.(type) {
	case history.Pair:
		return history.Int(in[1])
	case history.Change:
		return in.New
	}
	return w.In
}
