package tracecheck

import (
	"slices"

	"coup/raftnode/actionlog"
)

// terms is a partly known Raft log: the term of each entry by index, with 0 for unknown.
type terms struct {
	before uint64   // index of the entry before of[0]
	of     []uint64 // terms of consecutive entries
	last   uint64   // index of the last entry, whose term may be unknown
}

// mostUnknown is the longest run of unknown terms that is stored in order to keep the known terms before it. The limit
// is needed because the log of a restored cluster resumes far beyond the old one.
const mostUnknown = 1 << 20

func (t *terms) clone() terms { return terms{t.before, slices.Clone(t.of), t.last} }

// at returns the term of an entry, or 0 if it is unknown.
func (t *terms) at(index uint64) uint64 {
	if index <= t.before || index > min(t.last, t.before+uint64(len(t.of))) {
		return 0
	}
	return t.of[index-t.before-1]
}

// truncate removes the entries after index.
func (t *terms) truncate(index uint64) {
	t.last, t.before = index, min(t.before, index)
	if uint64(len(t.of)) > index-t.before {
		t.of = t.of[:index-t.before]
	}
}

// append adds runs of entries to the end of the log.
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

// end returns the last entry with a term lower than below. If it reaches an entry with an unknown term first, it
// returns that entry and term 0.
func (t *terms) end(below uint64) (index, term uint64) {
	for index = t.last; index > 0; index-- {
		if term = t.at(index); term == 0 || term < below {
			return index, term
		}
	}
	return 0, 0
}
