package faults

import (
	"fmt"
	"slices"
	"time"

	"coup/history/membership"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// A lineage holds the commands since the latest final configuration. It checks them by raftnode's own rules, under
// which a command is atomic. The membership checker takes each of its changes by itself.
type lineage struct {
	done    [][]confchange.Change
	unknown []unknownResult
}

// An unknownResult is a command that got no response.
type unknownResult struct {
	changes []confchange.Change
	until   time.Time // the command can take effect until then
}

func (l *lineage) add(changes []confchange.Change, result membership.Result) {
	switch result {
	case membership.OK:
		l.done = append(l.done, changes)
	case membership.Unknown:
		l.unknown = append(l.unknown, unknownResult{changes, time.Now().Add(pendingTime)})
	}
}

func (l *lineage) hasCommands() bool { return len(l.done)+len(l.unknown) > 0 }

// advance forgets the commands that have led from one final configuration to the next. It returns an error if an
// acknowledged change was lost, a refused one took effect, or a change happened that was never requested.
func (l *lineage) advance(from, to raft.Configuration) error {
	var perhaps [][]confchange.Change
	for _, u := range l.unknown {
		perhaps = append(perhaps, u.changes)
	}
	if !reachable(from, to, l.done, perhaps) {
		return fmt.Errorf("from the voters %v and learners %v, the acknowledged commands %v and the indeterminate "+
			"commands %v cannot produce the voters %v and learners %v", from.Voters, from.Learners, l.done, perhaps,
			to.Voters, to.Learners)
	}
	l.done = nil
	l.unknown = slices.DeleteFunc(l.unknown, func(u unknownResult) bool { return time.Now().After(u.until) })
	return nil
}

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
