package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
)

// This file has the stages of the condition Reconfigured.

// minReconfiguredNodes leaves a quorum when one node is removed and another is cut off.
const minReconfiguredNodes = 4

// toRemoveBystander requires that a member can be removed and added again while all processes keep running.
func toRemoveBystander(c cluster.Cluster) error {
	a := MembershipAPI(c)
	if _, grows := c.(cluster.Grower); a == nil || !grows || cluster.IsSequential(c) {
		return errNoMembershipAPI
	}
	if RejoinsEmpty(a) || a.AddedFirst() || membershipFeatures(a).JoinsOnStart {
		return errRejoinsEmpty
	}
	if len(c.Nodes()) < minReconfiguredNodes {
		return fmt.Errorf("at least %d nodes", minReconfiguredNodes)
	}
	return nil
}

func membershipFeatures(a cluster.Administered) cluster.MembershipFeatures {
	admin := a.Administer(nil)
	defer admin.Close()
	if r, ok := admin.(cluster.Reconfigurer); ok {
		return r.Features()
	}
	return cluster.MembershipFeatures{}
}

// A removal is a request to remove a member.
type removal struct {
	*membershipFault
	leader    string              // which got the request
	undecided bool                // its outcome is unknown
	history   *membership.History // nil unless listings are linearizable
	violation error
}

// removeMember asks the leader once to remove a follower. Some systems refuse that while a member is unreachable.
func (c *combination) removeMember(ctx context.Context) error {
	s, ignored := c.scene, ""
	if c.lags {
		ignored = c.target
	}
	leader := c.watcher.Watch().leader(0, ignored)
	if leader == "" {
		return nil
	}
	member, nodes := Without(c.others, leader)[0], IDs(s.Cluster)
	r := &removal{membershipFault: &membershipFault{Change: Change{Remove: []string{member}}, Executor: c.By, scene: s,
		by: MembershipAPI(s.Cluster), nodes: s.Cluster.(cluster.Grower), before: nodes}}
	admin := r.by.Administer(s.Cluster.Nodes())
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	if voters, err := admin.Members(ctx, leader, true); err != nil || !sameNodes(voters, nodes) {
		return nil
	}
	c.removal, c.record.Voters, r.leader = r, nodes, leader
	request := membership.Request{Op: membership.Remove, Member: member, Node: leader, Invoke: c.elapsed()}
	switch err := admin.Remove(ctx, leader, member); {
	case err == nil:
		c.record.Removed, request.Result = member, membership.OK
	case errors.As(err, new(*cluster.RefusedError)): // the listings and the healing do not rely on that
		request.Result, request.Error = membership.Refused, cluster.SummarizeOutput(err.Error())
	default:
		c.record.Removed, r.undecided = member, true
		return nil
	}
	if request.Return = c.elapsed(); membershipFeatures(r.by).LinearizableList {
		r.history = &membership.History{Version: membership.Version, Initial: membership.Config{Voters: nodes},
			Requests: []membership.Request{request}}
	}
	return nil
}

// reconfigure removes a member, and waits until the leader lists the result. Some systems need a moment for that.
func (c *combination) reconfigure() stage {
	return stage{do: c.removeMember, limit: responseWait, until: func(ctx context.Context, _ Watch) bool {
		if c.removal == nil || c.removal.undecided {
			return true
		}
		if voters := c.list(ctx, c.removal.leader); voters != nil {
			c.record.Voters = voters
		}
		return c.record.Removed == "" || c.reconfigured() != "" || c.removal.violation != nil
	}}
}

// elapsed returns the time since the run began.
func (c *combination) elapsed() time.Duration {
	if clock, ok := c.scene.View.(RunClock); ok {
		return clock.Elapsed()
	}
	return c.watcher.Watch().Now
}

// list returns the voters that a node lists, or nil. It checks the listing if the system promises it to be current.
func (c *combination) list(ctx context.Context, node string) []string {
	r, nodes := c.removal, IDs(c.scene.Cluster)
	admin := r.by.Administer(c.scene.Cluster.Nodes())
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, responseWait)
	defer cancel()
	request := membership.Request{Op: membership.List, Node: node, Invoke: c.elapsed(), Result: membership.OK,
		Consistency: membership.Linearizable}
	var members cluster.Members
	var err error
	if r.history != nil {
		members, err = admin.(cluster.Reconfigurer).List(ctx, node)
	} else {
		members.Voters, err = admin.Members(ctx, node, true)
	}
	strangers := Without(slices.Concat(members.Voters, members.Learners), nodes...)
	if err != nil || len(members.Voters) == 0 || len(strangers) > 0 {
		return nil
	}
	request.Return, request.Listed = c.elapsed(), &membership.Config{Voters: slices.Sorted(slices.Values(members.Voters)),
		Learners: slices.Sorted(slices.Values(members.Learners))}
	if r.history != nil {
		r.history.Requests = append(r.history.Requests, request)
		if violation, ok := errors.AsType[*membership.Violation](r.history.Check()); ok {
			r.violation = violation
		}
	}
	return request.Listed.Voters
}

// listMembers asks the target for the members, which it may have learned from a snapshot or recovered from its disk.
func (c *combination) listMembers() []stage {
	return c.with(Reconfigured, stage{limit: responseWait, until: func(ctx context.Context, _ Watch) bool {
		return c.removal == nil || c.removal.history == nil || c.list(ctx, c.target) != nil
	}})
}

// reconfigured returns the evidence that the members have changed, or "".
func (c *combination) reconfigured() string {
	if r := c.record; r.Removed == "" || slices.Contains(r.Voters, r.Removed) {
		return ""
	}
	return c.record.Removed + " had been removed from the members"
}

// Violation returns the violation that the listings have shown so far, or nil.
func (c *combination) Violation() error {
	if c.removal == nil {
		return nil
	}
	return c.removal.violation
}

// Heal implements Installed. It adds the member again.
func (r *removal) Heal(ctx context.Context) Outcome {
	if r.undecided { // the request may have been held, or queued behind a partition
		r.undecided, r.pending = false, time.Now().Add(PendingTime)
	}
	o := r.membershipFault.Heal(ctx)
	o.Processes = nil // the combination reports the process that it has killed
	return o
}

// listings returns the history if a listing is in it, and else nil. r may be nil.
func (r *removal) listings() *membership.History {
	if r == nil || r.history == nil || r.history.Stats().Listings == 0 {
		return nil
	}
	return r.history
}
