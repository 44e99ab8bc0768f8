package hist

import (
	"math/bits"
	"slices"

	"coup/history"
)

// InFlight holds the operations in flight, each in its own slot.
type InFlight struct {
	Open            [MaxInFlight]*history.Op
	After           [MaxInFlight]SlotSet // operations of the same process that complete as this one begins, and so precede it
	HasPredecessors bool                 // some entry of After has been set
}

// Enter returns a free slot for an operation, or -1 if there is none.
func (u *InFlight) Enter(op *history.Op) int {
	i := slices.Index(u.Open[:], nil)
	if i < 0 {
		return i
	}
	for earlier, other := range u.Open {
		if other != nil && other.Process == op.Process && other.Before(op) {
			u.After[i].Add(earlier)
			u.HasPredecessors = true
		}
	}
	return i
}

// Ready reports whether all predecessors of operation i in its process are in done.
func (u *InFlight) Ready(done SlotSet, i int) bool { return u.After[i].Without(done) == SlotSet{} }

// SlotSet is a bit set of operations, indexed by their slots in InFlight.Open.
type SlotSet [4]uint64

// MaxInFlight is the number of slots.
const MaxInFlight = 64 * len(SlotSet{})

// Add adds slot i to the set.
func (p *SlotSet) Add(i int) { p[i/64] |= 1 << (i % 64) }

// Remove removes slot i from the set.
func (p *SlotSet) Remove(i int) { p[i/64] &^= 1 << (i % 64) }

// Has reports whether the set contains slot i.
func (p *SlotSet) Has(i int) bool { return p[i/64]>>(i%64)&1 == 1 }

// Without returns the slots of p that are not in o.
func (p SlotSet) Without(o SlotSet) SlotSet {
	for i := range p {
		p[i] &^= o[i]
	}
	return p
}

// All iterates over the set.
func (p SlotSet) All(yield func(int) bool) {
	for i, word := range p {
		for ; word != 0; word &= word - 1 {
			if !yield(64*i + bits.TrailingZeros64(word)) {
				return
			}
		}
	}
}
