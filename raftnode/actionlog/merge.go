package actionlog

import (
	"cmp"
	"iter"
	"slices"
	"time"
)

// Merge combines logs into one, ordered by time and renumbered. It reads them only as far as its result is read. A file
// written by successive processes of a node holds several logs, each with its own start time; Merge aligns them all on
// the machine's wall clock. For equal times, actions from an earlier log come first.
func Merge(logs ...iter.Seq[Action]) iter.Seq[Action] {
	return func(yield func(Action) bool) {
		var heads []*head
		var first int64 // the earliest start time
		for _, log := range logs {
			next, stop := iter.Pull(log)
			defer stop()
			if a, found := next(); found {
				heads = append(heads, &head{Action: a, next: next})
				first = min(cmp.Or(first, a.Began), cmp.Or(a.Began, first))
			}
		}
		for _, h := range heads {
			h.align(first)
		}
		for number := uint64(1); len(heads) > 0; number++ {
			h := slices.MinFunc(heads, func(a, b *head) int { return cmp.Compare(a.Time, b.Time) })
			a := h.Action
			a.Number = number
			a.Began = 0
			if number == 1 {
				a.Began = first
			}
			if !yield(a) {
				return
			}
			var found bool
			if h.Action, found = h.next(); !found {
				heads = slices.DeleteFunc(heads, func(other *head) bool { return other == h })
				continue
			}
			first = cmp.Or(first, h.Began) // the logs may lack their beginning
			h.align(first)
		}
	}
}

// A head is the next action of one of the logs that are merged.
type head struct {
	Action
	next  func() (Action, bool)
	began time.Duration // when its process started, on the merged clock
}

// align moves the action to the clock that starts at first, in Unix nanoseconds.
func (h *head) align(first int64) {
	if h.Began != 0 {
		h.began = time.Duration(h.Began - first)
	}
	h.Time += h.began
}
