package reconfig

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// The kinds of leader failure.
const (
	leaderKilled      = "killed"
	leaderPaused      = "paused"
	LeaderPartitioned = "partitioned"
)

// leaderSide returns the nodes that stay with a partitioned leader, starting with it: usually a minority of the voters
// and all non-voters. Voters that are about to be removed go to the other side, so that the leader has a majority of
// its new configuration.
func (r *reconfiguration) leaderSide(s membershipRace, leader string, requests []request) []string {
	rng := r.scene.Rand
	if s.aim == anyChange && !s.inherits && rng.IntN(4) == 0 {
		return []string{leader}
	}
	changes := slices.Concat(requests...)
	if s.aim != anyChange { // the random changes after the aimed ones must not leave the leader alone
		changes = changes[:min(len(changes), 2)]
	}
	staying := nemesis.Shuffled(nemesis.Without(r.runningVoters(), leader), rng)
	staying = slices.DeleteFunc(staying, func(id string) bool {
		return slices.Contains(changes, change{membership.Remove, id})
	})
	staying = staying[:min(len(staying), max(0, (len(r.config.Voters)-1)/2-1))]
	nonVoters := nemesis.Without(nemesis.IDs(r.Cluster), r.config.Voters...)
	return slices.Concat([]string{leader}, staying, nemesis.Without(nonVoters, leader))
}

// favor partitions the cluster such that nodes can reach only the candidate, so that no other can win an election.
func (r *reconfiguration) favor(ctx context.Context, p *nemesis.Partition, candidate string) error {
	others := nemesis.Without(p.Nodes, candidate)
	var links []cluster.Link
	for i := range others {
		links = append(links, nemesis.Between(others[i:i+1], others[i+1:])...)
	}
	_, err := p.Become(ctx, links)
	return err
}

// cut partitions the cluster without probing the links, which would give the leader time to step down.
func (r *reconfiguration) cut(ctx context.Context, side []string) (*nemesis.Partition, error) {
	nodes := nemesis.IDs(r.Cluster)
	links := nemesis.Between(side, nemesis.Without(nodes, side...))
	p := &nemesis.Partition{Executor: r.Executor, Network: r.Cluster.(cluster.Partitioner), Nodes: nodes, Targets: side,
		Links: links, Left: links}
	r.failure.Now = p
	return p, p.Network.Cut(ctx, links)
}

// provePartition probes the links of a partition that was made between begun and ended, and records it.
func (r *reconfiguration) provePartition(ctx context.Context, p *nemesis.Partition, leader string,
	begun, ended time.Duration) error {
	_, err := p.Become(ctx, p.Links)
	if err == nil {
		r.recordFailure(membership.Failure{Kind: LeaderPartitioned, Node: leader, Start: begun, End: ended,
			With: strings.Join(nemesis.Without(p.Targets, leader), " ")})
	}
	return err
}

// fail injects a leader failure and records it. The earlier partition, which may be nil, is healed together with it.
func (r *reconfiguration) fail(ctx context.Context, kind, leader string, side []string,
	earlier *nemesis.Partition) error {
	begun := r.now()
	if kind == LeaderPartitioned {
		p, err := r.cut(ctx, side)
		if r.lead[kind] = r.now() - begun; err != nil {
			return err
		}
		return r.provePartition(ctx, p, leader, begun, r.now())
	}
	action := primitive.Killing
	if kind == leaderPaused {
		action = primitive.Freezing
	}
	injected, outcome := action.Hit(ctx, r.Cluster, []string{leader})
	r.lead[kind] = r.now() - begun
	all := nemesis.Compose(r.Cluster)
	if r.failure.Now = all; earlier != nil {
		all.Parts = append(all.Parts, earlier)
	}
	if injected != nil {
		all.Parts = append(all.Parts, injected)
	}
	if outcome.Result != nemesis.ResultInstalled {
		return errors.New(outcome.Reason)
	}
	r.recordFailure(membership.Failure{Kind: kind, Node: leader, Start: begun, End: r.now()})
	return nil
}

func (r *reconfiguration) recordFailure(f membership.Failure) {
	f.Random = !cluster.TraitsOf(r.Cluster).Leader
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Failures = append(r.history.Failures, f)
}

// recordCut adds the partition that preceded the latest failure.
func (r *reconfiguration) recordCut(c membership.Cut) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Failures[len(r.history.Failures)-1].Cut = c
}

// endFailure heals the leader failure that is active, and records when.
func (r *reconfiguration) endFailure(ctx context.Context) error {
	begun := r.now()
	if err := r.failure.End(ctx); err != nil {
		return err
	}
	r.recordHealing(begun)
	return nil
}

// recordHealing records that all failures so far were healed between begun and now.
func (r *reconfiguration) recordHealing(begun time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.history.Failures {
		if f := &r.history.Failures[i]; f.Healed == 0 {
			f.Healing = begun
			f.Healed = r.now()
		}
	}
}

// awaitLeader returns a leader other than former, or "" if there is none in time. It prefers a member to a removed node
// that claims to lead. If the system does not report its leader, it returns a random voter, after allowing time for an
// election if there is a former leader.
func (r *reconfiguration) awaitLeader(ctx context.Context, former string) string {
	if !cluster.TraitsOf(r.Cluster).Leader {
		if former != "" {
			nemesis.Pause(ctx, nemesis.ElectionWait/2+r.failover)
		}
		if voters := nemesis.Shuffled(nemesis.Without(r.runningVoters(), former), r.scene.Rand); len(voters) > 0 {
			return voters[0]
		}
		return ""
	}
	patience := nemesis.ElectionWait + r.failover
	leader := r.scene.AwaitLeaderOtherThan(ctx, patience, append(r.nonMembers(), former)...)
	if leader != "" || former != "" {
		return leader
	}
	// If no member leads, a removed leader may really have stayed in office. It is then the one that has to fail.
	return r.scene.AwaitLeaderOtherThan(ctx, nemesis.StartTime)
}
