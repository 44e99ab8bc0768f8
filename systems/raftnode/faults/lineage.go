package faults

import (
	"fmt"
	"slices"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// reachable reports whether some sequence of commands leads from one final configuration to another. The sequence must
// contain all commands in done, and may contain any in perhaps. Addresses are ignored.
func reachable(from, to raft.Configuration, done, perhaps [][]confchange.Change) bool {
	steps, fruitless := slices.Concat(done, perhaps), map[string]bool{} // fruitless memoizes the dead ends
	var leads func(from raft.Configuration, taken []bool) bool
	leads = func(from raft.Configuration, taken []bool) bool {
		if len(from.Promote) == 0 && !slices.Contains(taken[:len(done)], false) &&
			slices.Equal(from.Voters, to.Voters) && slices.Equal(from.Learners, to.Learners) {
			return true
		}
		here := fmt.Sprint(from.Voters, from.Learners, from.Promote, from.Retire, taken)
		if fruitless[here] {
			return false
		}
		fruitless[here] = true
		// Pending promotions can happen at any point.
		for _, id := range from.Promote {
			if next, ok := afterChange(from, from.Promotion([]raft.NodeID{id})); ok && leads(next, taken) {
				return true
			}
		}
		for i, changes := range steps {
			if taken[i] {
				continue
			}
			taken[i] = true
			// Try both interpretations. A voter waits for its replacement only once all members support that.
			for _, as := range [][]confchange.Change{changes, confchange.Replace(changes)} {
				if next, ok := afterChange(from, as); ok && leads(next, taken) {
					return true
				}
			}
			taken[i] = false
		}
		return false
	}
	return leads(from, make([]bool, len(steps)))
}

// afterChange returns the final configuration after a change, and false if the change is invalid.
func afterChange(c raft.Configuration, changes []confchange.Change) (raft.Configuration, bool) {
	next, err := confchange.Enter(c, changes)
	if err != nil {
		return c, false
	}
	if next.Joint() {
		next = confchange.Leave(next)
	}
	return next, true
}
