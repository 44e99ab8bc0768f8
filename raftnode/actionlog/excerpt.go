package actionlog

import (
	"iter"
	"slices"

	"coup/raftnode/raft"
)

// A diagram also needs actions that it does not show, to find the other end of a message and what it caused. An excerpt
// has margin of them before the first shown action and after the last, and at most mostHidden in between.
const (
	margin     = 5000
	mostHidden = 100_000
)

// Excerpt returns the part of a log from which v can be drawn, so that a long log need not fit in memory. It also has
// an action of each of v.Nodes, if the log has one. If v selects more than most actions, the returned view ends after
// that many. A limit of 0 means none.
func (v View) Excerpt(log iter.Seq[Action], most int) ([]Action, View) {
	var kept, recent []Action // recent holds the latest ones before the first that is shown
	var shown, hidden, past int
	var last uint64 // the number of the last shown action
	unseen := slices.Clone(v.Nodes)
	for a := range log {
		if most > 0 && shown == most && v.shows(&a) {
			v.To = last
		}
		if v.endsBefore(&a) {
			past++
		}
		wanted := len(unseen)
		unseen = slices.DeleteFunc(unseen, func(id raft.NodeID) bool { return a.About(id) })
		switch {
		case v.shows(&a):
			shown++
			last = a.Number
			kept = append(kept, a)
		case len(unseen) < wanted, past == 0 && changesStanding(a.Kind), 0 < past && past <= margin:
			kept = append(kept, a)
		case past > 0:
		case shown == 0:
			recent = append(recent[max(0, len(recent)-margin+1):], a)
		case hidden < mostHidden:
			hidden++
			kept = append(kept, a)
		}
		if past >= margin && len(unseen) == 0 {
			break
		}
	}
	return interleave(recent, kept), v
}

// endsBefore reports whether an action comes after all that v shows.
func (v View) endsBefore(a *Action) bool {
	return v.To > 0 && a.Number > v.To || v.Until > 0 && a.Time > v.Until
}

// interleave combines two parts of a log in the order of their numbers.
func interleave(a, b []Action) []Action {
	if len(a) == 0 {
		return b
	}
	all := make([]Action, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if a[0].Number < b[0].Number {
			all, a = append(all, a[0]), a[1:]
		} else {
			all, b = append(all, b[0]), b[1:]
		}
	}
	return append(append(all, a...), b...)
}
