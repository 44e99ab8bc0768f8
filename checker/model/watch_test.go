package model

import (
	"math/rand/v2"
	"slices"

	"coup/checker/internal/hist"
	"coup/history"
)

// made is a change to a key that took effect.
type made struct {
	revision int64
	op       *history.Op
}

// referenceWatch reports whether the changes can be given revisions in the order in which they took effect, such that
// every watcher received each change that its response covers exactly once, in order, and not too early. A cas must
// have replaced the value of the preceding change.
func referenceWatch(ops []history.Op) bool {
	var all []made             // changes with a known revision
	var unknown []*history.Op  // changes that may have any revision, or none
	spoken := map[int64]bool{} // revisions that were reported to a client
	// The register checker handles reads of values that were never written.
	ops = slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
		return op.F == history.Read && !slices.ContainsFunc(ops, func(other history.Op) bool {
			_, value := hist.Arguments(&other)
			return other.Outcome != history.Fail && other.F != history.Watch && value != nil && value == op.Out
		})
	})
	for i := range ops {
		switch op := &ops[i]; {
		case op.Outcome == history.Fail:
		case op.F == history.Write || op.F == history.CAS:
			if op.Outcome == history.OK && op.Revision > 0 {
				all = append(all, made{int64(op.Revision), op})
			} else {
				unknown = append(unknown, op)
			}
		case op.F == history.Read && op.Out != nil && op.Revision > 0:
			spoken[int64(op.Revision)] = true
		case op.F == history.Watch:
			for _, change := range elements(op.Out) {
				spoken[int64(elements(change)[0].(history.Int))] = true
			}
		}
	}
	var assign func(all []made, left []*history.Op) bool
	assign = func(all []made, left []*history.Op) bool {
		if len(left) == 0 {
			return consistent(ops, all)
		}
		if assign(all, left[1:]) {
			return true
		}
		for revision := range spoken {
			taken := slices.ContainsFunc(all, func(m made) bool { return m.revision == revision })
			if !taken && assign(append(slices.Clip(all), made{revision, left[0]}), left[1:]) {
				return true
			}
		}
		return false
	}
	return assign(all, unknown)
}

// consistent reports whether the notifications and reads match exactly these changes.
func consistent(ops []history.Op, all []made) bool {
	slices.SortFunc(all, func(a, b made) int { return int(a.revision - b.revision) })
	for i := range all {
		for j := range i {
			if all[i].revision == all[j].revision || all[i].op.Before(all[j].op) {
				return false
			}
		}
	}
	covered := map[int64]bool{}
	for i := range ops {
		op := &ops[i]
		if op.Outcome != history.OK || op.F != history.Watch && (op.F != history.Read || op.Out == nil || op.Revision == 0) {
			continue
		}
		reported := [][2]history.Value{{history.Int(op.Revision), op.Out}}
		from, to := int64(op.Revision), int64(op.Revision)
		if op.F == history.Watch {
			reported = nil
			for _, change := range elements(op.Out) {
				reported = append(reported, [2]history.Value(elements(change)))
			}
			if len(reported) > 0 {
				from = int64(reported[0][0].(history.Int))
				to = max(to, int64(reported[len(reported)-1][0].(history.Int)))
			} else {
				from = to + 1
			}
			if first, asked := op.In.(history.Int); asked {
				from = int64(first)
			}
			for revision := from; revision <= to; revision++ {
				covered[revision] = true
			}
		}
		var want [][2]history.Value
		for _, m := range all {
			if m.revision <= to && op.Before(m.op) {
				return false
			}
			if _, value := hist.Arguments(m.op); m.revision >= from && m.revision <= to {
				want = append(want, [2]history.Value{history.Int(m.revision), value})
			}
		}
		if !slices.Equal(reported, want) {
			return false
		}
	}
	for i := 1; i < len(all); i++ {
		known := true
		for revision := all[i-1].revision + 1; revision < all[i].revision; revision++ {
			known = known && covered[revision]
		}
		old, _ := hist.Arguments(all[i].op)
		if _, value := hist.Arguments(all[i-1].op); known && old != nil && old != value {
			return false
		}
	}
	return true
}

// randomWatch returns a random history of a key whose changes have revisions, and of its watchers.
func randomWatch(r *rand.Rand) []history.Op {
	all := schedule(r, 8)
	few := r.IntN(2) == 0
	wrong := -1
	if r.IntN(3) > 0 {
		wrong = r.IntN(len(all))
	}
	held, revision := history.Value(history.Absent{}), int64(0)
	var reported [][2]int64
	for i, op := range all {
		faulty := i == wrong
		happens := op.Outcome == history.OK || op.Outcome == history.Info && r.IntN(2) == 0
		switch value := int64(i + 1); r.IntN(7) {
		case 0:
			if op.F = history.Read; held != (history.Absent{}) && op.Outcome == history.OK {
				op.Out, op.Revision = held, uint64(reported[len(reported)-1][0])
				if faulty {
					op.Revision = uint64(r.Int64N(revision + 2))
				}
			}
		case 1, 2, 3:
			if few {
				value = r.Int64N(2)
			}
			op.F, op.In = history.Write, history.Int(value)
			if r.IntN(3) == 0 {
				if op.F, op.In = history.CAS, history.ChangeOf(held, history.Int(value)); faulty {
					op.In = history.ChangeOf(history.Int(value+1), history.Int(value))
				}
			}
			if !happens {
				continue
			}
			revision += 1 + r.Int64N(2)
			reported = append(reported, [2]int64{revision, value})
			held = history.Int(value)
			if op.Outcome == history.OK {
				if op.Revision = uint64(revision); faulty && r.IntN(2) == 0 {
					op.Revision = uint64(r.Int64N(revision+2)) + 1
				}
			}
		default:
			op.F = history.Watch
			from, to := int64(0), r.IntN(len(reported)+1) // the node may be behind
			if r.IntN(3) > 0 {
				from = 1 + r.Int64N(revision+1)
				op.In = history.Int(from)
			} else if to > 0 {
				from = reported[r.IntN(to)][0]
			}
			if op.Outcome != history.OK {
				continue
			}
			var list []history.Value
			for _, change := range reported[:to] {
				if change[0] >= from {
					list = append(list, ints(change[0], change[1]))
				}
			}
			switch {
			case to == len(reported):
				op.Revision = uint64(revision)
			case to > 0:
				op.Revision = uint64(reported[to-1][0])
			}
			if faulty && len(list) > 0 {
				switch at := r.IntN(len(list)); r.IntN(4) {
				case 0:
					list = slices.Delete(list, at, at+1)
				case 1:
					list = slices.Insert(list, at, list[r.IntN(len(list))])
				case 2:
					list[at] = ints(r.Int64N(revision+2)+1, r.Int64N(4))
				default:
					list[at] = history.ListOf(history.Int(r.Int64N(revision+2)+1), nil)
				}
			} else if faulty {
				list = append(list, ints(r.Int64N(revision+2)+1, r.Int64N(4)))
			}
			op.Out = history.ListOf(list...)
		}
	}
	return recordedOps(all)
}
