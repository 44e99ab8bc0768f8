package progress

import (
	"slices"
	"time"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/history"
)

// sideBySide finds the periods in which nodes served one operation type beside each other, however small a part of the
// run they are. It requires many turns that follow each other in real time, which no change of leader produces.
type sideBySide struct {
	periods map[string][]record.Span // by node
	sole    map[string]bool          // the nodes that served for a while when no other did

	serves map[string]bool // by node, as of its latest operation
	alone  int             // consecutive successes of a sole server

	// The period under way:
	span      record.Span
	turns     []string // the node of each
	successes int
}

// maxPeriod is the number of successes within which the turns of a period must occur.
const maxPeriod = 20 * minSample

// add records an operation that had its intended effect, or that the node refused.
func (s *sideBySide) add(op *history.Op, success bool) {
	if s.serves == nil {
		s.periods, s.sole, s.serves = map[string][]record.Span{}, map[string]bool{}, map[string]bool{}
	}
	node, served := op.Asked, s.serves[op.Asked]
	if !success {
		delete(s.serves, node)
		return
	}
	s.serves[node] = true
	if s.alone++; len(s.serves) > 1 || !served {
		s.alone = 0
	} else if s.alone == minSample {
		s.sole[node] = true
	}
	if s.successes++; s.successes > maxPeriod || len(s.turns) == 0 {
		s.span, s.turns, s.successes = record.Span{From: op.Invoke, To: op.Return}, append(s.turns[:0], node), 0
	}
	// A node that refused until now may be a new leader, and so may one that serves alone.
	if served && len(s.serves) > 1 && node != s.turns[len(s.turns)-1] && op.Invoke >= s.span.To {
		if s.span.To, s.turns = op.Return, append(s.turns, node); len(s.turns) > minSample {
			s.endPeriod()
		}
	}
}

func (s *sideBySide) endPeriod() {
	for i, node := range s.turns {
		switch all := s.periods[node]; {
		case !slices.Contains(s.turns[:i], node): // a single turn may be a coincidence
		case len(all) > 0 && s.span.To <= max(all[len(all)-1].To, all[len(all)-1].From+time.Second):
			// One period a second suffices.
		default:
			s.periods[node] = append(all, s.span)
		}
	}
	s.turns = s.turns[:0]
}

// servedBeside reports whether a node served a type beside other nodes at a time when that cannot have been a split
// brain. If it did so only when it may have been one, it returns the excuses for that.
func (w *Work) servedBeside(kind history.F, node string, t *excuses.Timeline) (proven bool, used []record.Excuse) {
	if w.served[kind] == nil {
		return false, nil
	}
	for _, period := range w.served[kind].beside.periods[node] {
		found := t.Excuses(excuses.KeepServing, node, period)
		if len(found) == 0 {
			return true, nil
		}
		latest := found[len(found)-1]
		latest.Node = node
		used = append(used, latest)
	}
	return false, slices.Compact(used)
}

// wasPrimary reports whether a node was the only one to serve changes, or else reads, for a while.
func (w *Work) wasPrimary(node string, ofChanges bool) bool {
	for kind, s := range w.served {
		if Changes(kind) == ofChanges && s.beside.sole[node] {
			return true
		}
	}
	return false
}
