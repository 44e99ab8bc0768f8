package nemesis

import (
	"cmp"
	"context"
	"slices"
	"time"

	"coup/cluster"
)

const (
	// leaderPollInterval is the interval of polling for a leader. It is short compared with an election.
	leaderPollInterval = 15 * time.Millisecond
	// longestLeadership is the longest delay before a new leader is partitioned: about the shortest election timeout.
	longestLeadership = 500 * time.Millisecond
)

// leaderChurn forces a series of short-lived leaders by partitioning each new leader and reconnecting earlier ones. A
// follower that still receives messages from a partitioned leader may become the next leader, with uncommitted entries
// from an earlier term.
var leaderChurn = Fault{
	Name:    "leader-churn",
	Summary: "partition every new leader within 500 ms of its election, and each time reconnect a former leader",
	Details: "Clients can still reach a partitioned leader, so it appends entries that it cannot commit. Half of these " +
		"leaders can still reach one follower, which may become the next leader. As a result, logs end in conflicting " +
		"entries from several terms, and the longest log is not the most up to date (Raft paper, section 5.4 and figures 7 " +
		"and 8). A majority is always connected, but has a leader only briefly.",
	Class: ClassNetwork, Role: Role{RoleLeader, "isolated"}, Groups: partitions, Minimum: 3,
	Uses: []Ability{ToCut}, Takes: []Resource{ClaimLinks}, Proof: stepProof,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		r := &shortLeaderships{view: s.View, rng: s.Rand}
		cut, outcome := CutLinks(ctx, s.Cluster, []string{s.Leader}, r.depose(IDs(s.Cluster), s.Leader))
		cut.Links, r.Partition = allLinks(cut.Nodes), cut
		r.By, r.Rests = cut.Executor, func(int) time.Duration { return r.rest }
		if outcome.Result == ResultInstalled {
			r.Step = r.pollLeader
		}
		return r, outcome
	},
}

// shortLeaderships is an active leader-churn fault.
type shortLeaderships struct {
	*Partition
	PeriodicFault
	view    View
	rng     Rand
	deposed []deposed // the partitioned leaders, oldest first
	leader  string    // the leader to partition in the next step; empty if no new leader is known
	rest    time.Duration
	changes int // number of verified changes to the partition
}

// deposed records a partitioned leader and the links that were cut for it.
type deposed struct {
	node  string
	links []cluster.Link
}

// depose adds leader to the partitioned leaders and returns all links that must then be cut. It reconnects the oldest
// ones so that a majority stays connected.
func (r *shortLeaderships) depose(nodes []string, leader string) (all []cluster.Link) {
	others := Without(nodes, leader)
	links := Between([]string{leader}, others)
	if r.rng.IntN(2) == 0 {
		links = minus(links, []cluster.Link{{From: leader, To: Shuffled(others, r.rng)[0]}})
	}
	r.deposed = append(slices.DeleteFunc(r.deposed, func(d deposed) bool { return d.node == leader }),
		deposed{leader, links})
	most := 1 + r.rng.IntN((len(nodes)-1)/2)
	r.deposed = r.deposed[max(0, len(r.deposed)-most):]
	for _, d := range r.deposed {
		all = append(all, minus(d.links, all)...)
	}
	r.leader, r.rest = "", leaderPollInterval
	return all
}

// pollLeader polls for a new leader, and partitions it either immediately or after a random delay.
func (r *shortLeaderships) pollLeader(ctx context.Context) error {
	leader, _ := currentLeader(ctx, r.view)
	switch {
	case leader == "" || slices.ContainsFunc(r.deposed, func(d deposed) bool { return d.node == leader }):
		r.leader, r.rest = "", leaderPollInterval
		return nil
	case leader != r.leader && r.rng.IntN(2) == 0:
		r.leader, r.rest = leader, DrawTime(r.rng, 0, longestLeadership)
		return nil
	}
	_, err := r.Become(ctx, r.depose(IDs(r.Cluster), leader))
	if err == nil {
		r.changes++
	}
	return err
}

// Heal implements Installed.
func (r *shortLeaderships) Heal(ctx context.Context) Outcome {
	r.Step = nil
	outcome := r.Partition.Heal(ctx)
	outcome.Changes, outcome.Reason = r.changes, cmp.Or(outcome.Reason, ErrorText(r.Failure))
	return outcome
}
