package tracecheck

import (
	"fmt"
	"slices"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// alike reports whether two configurations decide alike.
func alike(a, b confchange.Configuration) bool {
	return slices.Equal(a.Voters, b.Voters) && slices.Equal(a.Outgoing, b.Outgoing)
}

// members writes what decides in a configuration.
func members(c confchange.Configuration) string {
	if c.Joint() {
		return fmt.Sprintf("voters %v and, outgoing, %v", c.Voters, c.Outgoing)
	}
	return fmt.Sprintf("voters %v", c.Voters)
}

// follows reports whether a configuration may come after another (Raft thesis, 4.1 and 4.3).
func follows(before, after confchange.Configuration) bool {
	switch {
	case len(before.Voters) == 0:
		return true // nothing is known of what came before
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

// committee is the configuration as of a committed entry, and who was the first to go by it.
type committee struct {
	confchange.Configuration
	node raft.NodeID
}

// goesBy takes the configuration that a node goes by as of a committed entry, which is the same for all.
func (c *Checker) goesBy(n *node, a actionlog.Action) {
	if a.Configuration == nil {
		return
	}
	is, known := c.inForce[a.Index]
	if !known {
		c.inForce[a.Index] = committee{*a.Configuration, n.id}
	} else if !alike(is.Configuration, *a.Configuration) {
		c.accuse(n, "I14", "goes by %s as of entry %d, where %s goes by %s", members(*a.Configuration), a.Index, is.node,
			members(is.Configuration))
	}
}

// configuration takes what became of a configuration.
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
			c.accuse(n, "I14", "goes by %s at entry %d, which no append has put there", members(*a.Configuration), a.Index)
		}
		if !follows(n.members, *a.Configuration) {
			c.accuse(n, "I14", "has %s in its log after %s", members(*a.Configuration), members(n.members))
		}
		// By then the configuration before it must be committed, which a leader tells next.
		if n.role == leading && n.log.at(a.Index) == n.term && n.place > max(n.commit, n.may) {
			c.accuse(n, "I14", "appended a configuration at %d, where the one at %d was not committed", a.Index, n.place)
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
