package explore

import (
	"slices"
	"sync/atomic"
)

// trail records how each state was reached: its parent and the number of the step from that parent. An entry needs six
// bytes and occupies eight.
type trail struct {
	pages [1 << 12]atomic.Pointer[[trailPage]uint64]
	next  atomic.Uint32
}

const trailPage = 1 << 18

// mostStates is the capacity of the trail.
const mostStates = trailPage << 12

func (t *trail) add(from uint32, step int) uint32 {
	n := t.next.Add(1) - 1
	slot := &t.pages[n/trailPage]
	page := slot.Load()
	if page == nil {
		slot.CompareAndSwap(nil, new([trailPage]uint64))
		page = slot.Load()
	}
	page[n%trailPage] = uint64(from)<<16 | uint64(step)
	return n
}

// steps returns the step numbers that lead from the initial state to a state.
func (t *trail) steps(to uint32) (steps []int) {
	for to != 0 {
		at := t.pages[to/trailPage].Load()[to%trailPage]
		steps = append(steps, int(at&0xffff))
		to = uint32(at >> 16)
	}
	slices.Reverse(steps)
	return steps
}

func (t *trail) bytes() int64 { return 8 * (int64(t.next.Load())/trailPage + 1) * trailPage }
