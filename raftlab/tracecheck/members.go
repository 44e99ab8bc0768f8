package tracecheck

import (
	"fmt"
	"slices"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// alike reports whether two configurations have the same incoming and outgoing voters.
func alike(a, b confchange.Configuration) bool {
	return slices.Equal(a.Voters, b.Voters) && slices.Equal(a.Outgoing, b.Outgoing)
}

// members formats the voters of a configuration.
func members(c confchange.Configuration) string {
	if c.Joint() {
		return fmt.Sprintf("voters %v and outgoing voters %v", c.Voters, c.Outgoing)
	}
	return fmt.Sprintf("voters %v", c.Voters)
}

// follows reports whether after is a valid successor of before (Raft thesis, 4.1 and 4.3).
func follows(before, after confchange.Configuration) bool {
	switch {
	case len(before.Voters) == 0:
		return true // the previous configuration is unknown
	case after.Joint():
		return !before.Joint() && slices.Equal(after.Outgoing, before.Voters) || alike(before, after)
	case before.Joint():
		return slices.Equal(after.Voters, before.Voters)
	}
	different := 0
	for _, side := range [][2][]confchange.NodeID{{before.Voters, after.Voters}, {after.Voters, before.Voters}} {
		for _, id := range side[0] {
			if !slices.Contains(side[1], id) {
				different++
			}
		}
	}
	return different <= 1
}

// A committee is the configuration at a committed index, and the first node seen to use it.
type committee struct {
	confchange.Configuration
	node raft.NodeID
}

// goesBy checks that a node's configuration at a committed index matches that of the other nodes.
func (c *Checker) goesBy(n *node, a actionlog.Action) {
	if a.Configuration == nil {
		return
	}
	is, known := c.inForce[a.Index]
	if !known {
		c.inForce[a.Index] = committee{*a.Configuration, n.id}
	} else if !alike(is.Configuration, *a.Configuration) {
		c.accuse(n, "I14", "uses %s as of entry %d, but %s uses %s", members(*a.Configuration), a.Index, is.node,
			members(is.Configuration))
	}
}

// configuration handles a configuration that is appended, rolled back or committed.
func (c *Checker) configuration(n *node, a actionlog.Action) {
	if a.Configuration == nil {
		return
	}
	switch a.State {
	case actionlog.Appended:
		if a.Index == n.place {
			return
		}
		if a.Index > n.entered && n.saves {
			c.accuse(n, "I14", "uses %s at entry %d, which no append put there", members(*a.Configuration), a.Index)
		}
		if !follows(n.members, *a.Configuration) {
			c.accuse(n, "I14", "has %s in its log after %s", members(*a.Configuration), members(n.members))
		}
		// The previous configuration must be committed by now, although the leader may log that commit only afterward.
		if n.role == leading && n.log.at(a.Index) == n.term && n.place > max(n.commit, n.may) {
			c.accuse(n, "I14", "appended a configuration at %d before the one at %d was committed", a.Index, n.place)
		}
		c.promotes(n, a)
		n.members, n.place, n.reformed = *a.Configuration, a.Index, n.tick
		clear(n.refusals)
		clear(n.passedOver)
		n.mayCommit()
	case actionlog.RolledBack:
		n.members, n.place = *a.Configuration, 0
	case actionlog.Committed:
		c.goesBy(n, a)
	}
}
