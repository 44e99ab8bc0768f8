package nemesis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
)

// This file has the stages of the condition MidElection.

// deposeLeader cuts all links, so that the election which follows cannot end. If the target has missed writes, it keeps
// its links to a majority, because it must not win either.
func (c *steering) deposeLeader() stage {
	return stage{limit: electionWait + c.failover(),
		do: func(ctx context.Context) error {
			c.electedAt = c.watcher.Watch()
			ignored := ""
			if c.lags {
				ignored = c.target
			}
			c.former, c.election = cmp.Or(c.electedAt.leader(0, ignored), c.scene.Leader), allLinks(IDs(c.scene.Cluster))
			if c.lag(c.electedAt) != "" && c.quorum() > 2 && c.former != c.target { // a single voter would win itself
				c.election, c.courts = c.candidacy(), true
			}
			return c.cut(ctx)
		},
		until: func(_ context.Context, w Watch) bool {
			c.electedAt.Now = c.began.Now
			return c.leaderless(w) != ""
		}}
}

// leaderless returns the evidence that an election is going on, or "". The target does not count, because it also knows
// no leader if it lags or has restarted. A former leader may not notice that it was deposed.
func (c *steering) leaderless(w Watch) string {
	if c.election == nil || w.leader(c.electedAt.Now, c.former) != "" && w.leader(c.electedAt.Now, c.former) != c.target {
		return ""
	}
	if w.node(c.target).Role == RoleLeader && c.electedAt.node(c.target).Role != RoleLeader { // it has won after all
		return ""
	}
	for _, n := range w.Nodes {
		switch before := c.electedAt.node(n.ID); {
		case n.ID == c.target || n.ID == c.victim || n.ID == c.straggler || n.ID == c.record.Removed:
		case !n.Responded || n.Asked < c.electedAt.Now || n.Role == RoleLeader:
		case strings.HasSuffix(n.Role, "candidate"):
			return fmt.Sprintf("%s was a %s", n.ID, n.Role)
		case before.Role == RoleLeader:
			return n.ID + " had stepped down"
		case before.Leader != "" && n.Leader == "":
			return n.ID + " had lost its leader"
		}
	}
	return ""
}

// quorum returns the size of a majority of the voters.
func (c *steering) quorum() int { return len(Without(IDs(c.scene.Cluster), c.record.Removed))/2 + 1 }

// candidacy returns the links to cut so that only the target can reach a majority, which excludes the former leader.
func (c *steering) candidacy() []cluster.Link {
	nodes := IDs(c.scene.Cluster)
	voters := Without(c.connected(), c.former)[:c.quorum()-1]
	majority := append([]string{c.target}, voters...)
	return slices.Concat(Between(majority, Without(nodes, majority...)), allLinks(voters))
}

// elect lets the election end. lags means that the target will still be cut off then.
func (c *steering) elect(lags bool) []stage {
	return c.awaitElection(func() []cluster.Link {
		voters := c.connected()
		if !lags {
			voters = append(voters, c.target)
		}
		switch {
		case c.favorsTarget && !c.set.has(Lagging):
			return c.candidacy()
		case len(Without(voters, c.former)) < c.quorum():
			return nil
		default:
			return isolated(IDs(c.scene.Cluster), []string{c.former})
		}
	})
}

// promote makes the target the only node that can win another election.
func (c *steering) promote() []stage {
	// The voters lose the leader first, so that the target's log is at least as long as theirs.
	drain := stage{limit: drainTime, do: func(ctx context.Context) error {
		c.former = cmp.Or(c.watcher.Watch().leader(0, c.target), c.former)
		c.election = minus(c.candidacy(), isolated(IDs(c.scene.Cluster), []string{c.target}))
		return c.cut(ctx)
	}}
	return append([]stage{drain}, c.awaitElection(c.candidacy)...)
}

// awaitElection cuts the given links for the election, and waits until its winner has had time to commit.
func (c *steering) awaitElection(links func() []cluster.Link) []stage {
	return []stage{{limit: electionWait + c.failover(),
		do: func(ctx context.Context) error {
			c.election, c.courts = links(), false
			return c.cut(ctx)
		},
		until: func(_ context.Context, w Watch) bool {
			cutOff := c.former
			if c.election == nil || c.former == c.target && c.favorsTarget && !c.set.has(Lagging) {
				cutOff = ""
			}
			return w.leader(c.began.Now, cutOff) != ""
		}}, {limit: commitTime}}
}

// reconnect restores the links that are cut for the election.
func (c *steering) reconnect() stage {
	return stage{do: func(ctx context.Context) error {
		c.election = nil
		return c.cut(ctx)
	}}
}
