package checker

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/history"
)

// Queue judges queues to whose end Enqueue adds elements, and of which Dequeue takes the first. An OK of Dequeue
// without a value found the queue empty. They must be linearizable. For that it suffices that every element is taken
// once at most and after it was added, that no element is taken before one that was surely ahead of it, and that no
// queue is found empty that surely was not (Henzinger, Sezgin and Vafeiadis, "Aspect-Oriented Linearizability Proofs",
// 2013).
//
// A dequeue of unknown answer may have taken one element that nobody else took. The first to be asked for takes what
// was first in the queue: if that does not explain a history, nothing does.
func Queue(ops []history.Op) Finding { return each(ops, "queues", "queue", judgeQueue) }

// stay is an element's time in a queue.
type stay struct {
	element history.Value
	in, out *history.Op // out is nil as long as nobody took it
}

func (s stay) taken() time.Duration {
	if s.out == nil {
		return Never
	}
	return s.out.Invoke
}

func judgeQueue(j *judgement) { j.inTurn(judgeQueueByTime) }

func judgeQueueByTime(j *judgement) {
	added := j.writers(history.Enqueue)
	takers := make(map[history.Value][]*history.Op)
	var empty, lost []*history.Op // that found nothing, and whose answers are unknown
	for _, op := range j.ops {
		switch {
		case op.F != history.Dequeue || op.Outcome == history.Fail:
		case op.Outcome == history.Info:
			lost = append(lost, op)
		case op.Out == nil:
			empty = append(empty, op)
		case len(added.by[op.Out]) == 0:
			j.invented(op, op.Out, added)
		case len(takers[op.Out]) == len(added.by[op.Out]):
			other := takers[op.Out][0]
			j.contradict(op, other, "%s took %s from %s at %s, which process %d had taken, too, by %s.",
				subject(op), shown(op.Out), j.key, clock(op.Return), other.Process, clock(other.Return))
		default:
			takers[op.Out] = append(takers[op.Out], op)
		}
	}
	if len(j.broken) > 0 {
		return
	}
	var all []stay
	sure := true // which of equal elements was taken by whom
	for element, in := range added.by {
		out := takers[element]
		sure = sure && inRow(in) && inRow(out) && (len(in) == 1 || len(in) == len(out) || len(lost) == 0)
		for i, in := range in {
			if i < len(out) {
				all = append(all, stay{element, in, out[i]})
			} else if in.Outcome == history.OK {
				all = append(all, stay{element, in, nil})
			}
		}
	}
	slices.SortFunc(all, func(a, b stay) int {
		return cmp.Or(cmp.Compare(a.in.Return, b.in.Return), cmp.Compare(a.in.Index, b.in.Index))
	})
	slices.SortStableFunc(lost, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	for i := range all {
		if s := &all[i]; s.out == nil && len(lost) > 0 {
			s.out, lost = lost[0], lost[1:]
		} else if s.out != nil && s.in.Invoke > s.out.Return {
			j.accuse(s.out, "%s took %s from %s at %s, before its enqueue began.", subject(s.out), shown(s.element),
				j.key, clock(s.out.Return))
		}
	}
	if len(j.broken) == 0 {
		j.overtaken(all)
	}
	if len(j.broken) == 0 {
		j.foundEmpty(all, empty)
	}
	if len(j.broken) > 0 && !sure {
		j.broken, j.unsure = nil, "it matters which of several equal elements was taken by whom"
	}
}

// inRow sorts operations that do the same by their ends, and reports whether they began in that order, too. Then it is
// the one in which they took effect, or as good.
func inRow(same []*history.Op) bool {
	slices.SortStableFunc(same, func(a, b *history.Op) int {
		return cmp.Or(cmp.Compare(a.Return, b.Return), cmp.Compare(a.Invoke, b.Invoke))
	})
	return slices.IsSortedFunc(same, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
}

// overtaken accuses operations that took an element although another was surely ahead of it and still there. The
// elements are in the order in which their enqueues ended.
func (j *judgement) overtaken(all []stay) {
	byBegin := slices.Clone(all) // of their enqueues: one is behind those whose enqueue had ended by then
	slices.SortStableFunc(byBegin, func(a, b stay) int { return cmp.Compare(a.in.Invoke, b.in.Invoke) })
	first := make([]*stay, len(all)+1) // to be taken, of those in byBegin from there on
	for i, s := range slices.Backward(byBegin) {
		if first[i] = first[i+1]; s.out != nil && (first[i] == nil || s.out.Return < first[i].out.Return) {
			first[i] = &byBegin[i]
		}
	}
	behind := 0
	for _, ahead := range all {
		for behind < len(byBegin) && byBegin[behind].in.Invoke <= ahead.in.Return {
			behind++
		}
		s := first[behind]
		if s == nil || s.out.Return >= ahead.taken() {
			continue
		}
		still := ", and nobody ever took that"
		switch {
		case ahead.out == nil:
		case ahead.out.Outcome == history.Info:
			still = fmt.Sprintf(", and nobody can have taken that before %s", clock(ahead.taken()))
		default:
			still = fmt.Sprintf(" and was only taken from %s on, by process %d", clock(ahead.taken()), ahead.out.Process)
		}
		j.accuse(s.out, "%s took %s from %s at %s, although %s was ahead of it%s.",
			subject(s.out), shown(s.element), j.key, clock(s.out.Return), shown(ahead.element), still)
	}
}

// foundEmpty accuses operations that found the queue empty although there was an element in it all the time.
func (j *judgement) foundEmpty(all []stay, empty []*history.Op) {
	var filled []Span // when there surely was an element, in order and apart
	for _, s := range all {
		from, to := s.in.Return, s.taken()
		if to <= from {
			continue
		}
		if n := len(filled); n > 0 && from < filled[n-1].To {
			filled[n-1].To = max(filled[n-1].To, to)
		} else {
			filled = append(filled, Span{from, to})
		}
	}
	for _, op := range empty {
		at, _ := slices.BinarySearchFunc(filled, op.Invoke,
			func(s Span, begin time.Duration) int { return cmp.Compare(s.From, begin) })
		if at > 0 && filled[at-1].To > op.Return {
			j.accuse(op, "%s found %s empty at %s, although something was in it all the time since %s.",
				subject(op), j.key, clock(op.Return), clock(filled[at-1].From))
		}
	}
}
