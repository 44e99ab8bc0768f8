package tracecheck

import (
	"slices"

	"coup/raftnode/actionlog"
)

// terms are what is known of a log: the term of each entry by its index, 0 where that is not known.
type terms struct {
	before uint64   // index of the entry before the first one in of
	of     []uint64 // without a gap
	last   uint64   // index of the last entry, whose term need not be known
}

// mostUnknown is how many entries in a row of unknown terms are kept, for what is known before them. The log of a
// cluster that was restored goes on far beyond the old one.
const mostUnknown = 1 << 20

func (t *terms) clone() terms { return terms{t.before, slices.Clone(t.of), t.last} }

// at is the term of an entry, 0 when it is not known.
func (t *terms) at(index uint64) uint64 {
	if index <= t.before || index > min(t.last, t.before+uint64(len(t.of))) {
		return 0
	}
	return t.of[index-t.before-1]
}

// truncate forgets what comes after index.
func (t *terms) truncate(index uint64) {
	t.last, t.before = index, min(t.before, index)
	if uint64(len(t.of)) > index-t.before {
		t.of = t.of[:index-t.before]
	}
}

// append puts runs at the end.
func (t *terms) append(runs []actionlog.Run) {
	for _, run := range runs {
		if run.First > t.before+uint64(len(t.of))+mostUnknown {
			t.before, t.of = run.First-1, nil
		}
		for t.before+uint64(len(t.of))+1 < run.First {
			t.of = append(t.of, 0)
		}
		t.truncate(run.First - 1)
		for range run.Last - run.First + 1 {
			t.of = append(t.of, run.Term)
		}
		t.last = run.Last
	}
}

// end is the last entry of a term below the given one. It is not known when its term is 0.
func (t *terms) end(below uint64) (index, term uint64) {
	for index = t.last; index > 0; index-- {
		if term = t.at(index); term == 0 || term < below {
			return index, term
		}
	}
	return 0, 0
}
