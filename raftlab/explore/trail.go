package explore

import (
	"slices"
	"sync/atomic"
)

// trail remembers how each state was come to: from which other, by which of its steps. Six bytes are what that takes;
// eight are used.
type trail struct {
	pages [1 << 12]atomic.Pointer[[trailPage]uint64]
	next  atomic.Uint32
}

const trailPage = 1 << 18

// mostStates is what the trail has numbers for.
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

// steps are those that lead to a state from the first one.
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
