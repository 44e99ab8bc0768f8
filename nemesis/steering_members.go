package nemesis

import (
	"context"
	"slices"

	"coup/history/membership"
)

// This file has the stages of the condition Reconfigured.

// removeMember asks the leader once to remove a follower. Some systems refuse that while a member is unreachable.
func (c *steering) removeMember(ctx context.Context) error {
	ignored := ""
	if c.lags {
		ignored = c.target
	}
	leader := c.watcher.Watch().leader(0, ignored)
	if member := Without(c.others, leader)[0]; c.beginRemoval(ctx, SteeringActor, leader, member) {
		if c.record.Voters = c.removal.before; c.changeMember(ctx, membership.Remove, leader) != membership.Refused {
			c.record.Removed = member
		}
	}
	return nil
}

// reconfigure removes a member, and waits until the leader lists the result. Some systems need a moment for that.
func (c *steering) reconfigure() stage {
	return stage{do: c.removeMember, limit: responseWait, until: func(ctx context.Context, _ Watch) bool {
		if c.removal == nil || c.removal.undecided {
			return true
		}
		if voters := c.list(ctx, c.removal.leader); voters != nil {
			c.record.Voters = voters
		}
		return c.record.Removed == "" || c.reconfigured() != "" || c.Violation() != nil
	}}
}

// listMembers asks the target for the members, which it may have learned from a snapshot or recovered from its disk.
func (c *steering) listMembers() []stage {
	return c.with(Reconfigured, stage{limit: responseWait, until: func(ctx context.Context, _ Watch) bool {
		return c.removal == nil || c.removal.history == nil || c.list(ctx, c.target) != nil
	}})
}

// reconfigured returns the evidence that the members have changed, or "".
func (c *steering) reconfigured() string {
	if r := c.record; r.Removed == "" || slices.Contains(r.Voters, r.Removed) {
		return ""
	}
	return c.record.Removed + " had been removed from the members"
}
