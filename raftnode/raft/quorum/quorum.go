// Package quorum decides whether enough nodes agree to elect a leader or commit an entry. A joint quorum consists of
// two majorities, and a decision requires both (Raft thesis, 4.3). The package does not import raft.
package quorum

import "slices"

// NodeID names a node.
type NodeID string

// Result is the state of a vote.
type Result uint8

// The results of a vote.
const (
	Pending Result = iota // undecided, and may still go either way
	Won
	Lost
)

// A Majority is a set of nodes in which more than half must agree. It is sorted and has no duplicates. An empty
// Majority agrees to everything, so that the empty half of a Joint has no effect.
type Majority []NodeID

// NewMajority sorts and deduplicates members; it does not keep the slice.
func NewMajority(members ...NodeID) Majority {
	m := slices.Clone(members)
	slices.Sort(m)
	return slices.Compact(m)
}

// Size returns the number of members needed for a majority.
func (m Majority) Size() int { return len(m)/2 + 1 }

// Contains reports whether id is a member.
func (m Majority) Contains(id NodeID) bool { return slices.Contains(m, id) }

// Tally counts votes. A member that is not in the map has not voted yet.
func (m Majority) Tally(votes map[NodeID]bool) Result {
	if len(m) == 0 {
		return Won
	}
	yes, no := 0, 0
	for _, id := range m {
		if v, voted := votes[id]; voted && v {
			yes++
		} else if voted {
			no++
		}
	}
	switch {
	case yes >= m.Size():
		return Won
	case len(m)-no < m.Size():
		return Lost
	}
	return Pending
}

// Spare returns how many more members can fail before the responsive ones, given by answers, are no longer a majority.
// It is negative if they are already too few.
func (m Majority) Spare(answers map[NodeID]bool) int {
	spare := -m.Size()
	for _, id := range m {
		if answers[id] {
			spare++
		}
	}
	return spare
}

// Committed returns the largest index that more than half of the members have reached. For an empty majority that is
// the largest uint64.
func (m Majority) Committed(reached func(NodeID) uint64) uint64 {
	if len(m) == 0 {
		return ^uint64(0)
	}
	var buf [9]uint64
	values := buf[:0]
	for _, id := range m {
		values = append(values, reached(id))
	}
	slices.Sort(values)
	return values[len(values)-m.Size()]
}

// Joint is a pair of majorities, both of which must agree.
type Joint [2]Majority

// Contains reports whether id is a member of either half.
func (j Joint) Contains(id NodeID) bool { return j[0].Contains(id) || j[1].Contains(id) }

// Members returns the members of both halves, sorted and without duplicates.
func (j Joint) Members() []NodeID {
	return NewMajority(append(slices.Clone([]NodeID(j[0])), j[1]...)...)
}

// Tally returns Lost as soon as either half is lost, and Won when both are won.
func (j Joint) Tally(votes map[NodeID]bool) Result {
	a, b := j[0].Tally(votes), j[1].Tally(votes)
	switch {
	case a == Lost || b == Lost:
		return Lost
	case a == Won && b == Won:
		return Won
	}
	return Pending
}

// Spare returns the smaller Spare of the two halves, ignoring an empty second half.
func (j Joint) Spare(answers map[NodeID]bool) int {
	spare := j[0].Spare(answers)
	if len(j[1]) > 0 {
		spare = min(spare, j[1].Spare(answers))
	}
	return spare
}

// Committed returns the smaller of the two halves' committed indexes.
func (j Joint) Committed(reached func(NodeID) uint64) uint64 {
	return min(j[0].Committed(reached), j[1].Committed(reached))
}
