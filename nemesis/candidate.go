package nemesis

import (
	"context"
	"slices"
	"time"

	"coup/cluster"
)

// The faults in this file test the election restriction (Raft paper, section 5.4.1): a node that lacks a committed
// entry must not become the leader. In an ordinary election another node usually wins first, so they arrange the links
// such that only the outdated node can reach a majority.

const (
	// candidacyTime is how long the outdated node is the only possible leader, in addition to the system's failover time.
	candidacyTime = 3 * time.Second
	// commitTime is how long a new leader gets to commit an entry that the former leader lacks.
	commitTime = 100 * time.Millisecond
)

const candidacyDetails = "Only that node can reach a majority, and it must not win an election. A few seconds later, the " +
	"nodes of that majority can also reach each other."

// staleCandidate forces an election in which a node with a log that is too short takes part.
var staleCandidate = Fault{
	Name: "stale-candidate", Strategy: "stale candidate",
	Summary: "partition a follower until it lags, then reconnect it and partition the leader in the same step",
	Details: candidacyDetails,
	Class:   ClassNetwork, OnRequest: true, Minimum: 3, Uses: []Ability{ToCut}, Takes: []Resource{ClaimLinks},
	Proof: stepProof,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		lagging := Shuffled(s.others(), s.Rand)[:1]
		steps := slices.Insert(candidacy(s, lagging[0], s.Leader), 0, step{cut: isolated(IDs(s.Cluster), lagging)})
		steps[1].rest = DrawTime(s.Rand, 200*time.Millisecond, 600*time.Millisecond)
		partition, outcome := CutLinks(ctx, s.Cluster, lagging, steps[0].cut)
		return partition.inStages(steps, false, outcome), outcome
	},
}

// deposedCandidate forces an election in which a node with a long log from an earlier term takes part.
var deposedCandidate = Fault{
	Name: "deposed-candidate", Strategy: "deposed candidate",
	Summary: "partition the leader until it is replaced, then reconnect it and partition its successor in the same step",
	Details: "The former leader's log ends in entries that were never committed. " + candidacyDetails,
	Class:   ClassNetwork, OnRequest: true, Minimum: 3, RealNodes: true, Uses: []Ability{ToCut, toReportLeader, toWait},
	Takes: []Resource{ClaimLinks}, Proof: stepProof, Patience: 2 * time.Minute,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		former := []string{s.Leader}
		partition, outcome := CutLinks(ctx, s.Cluster, former, isolated(IDs(s.Cluster), former))
		if outcome.Result != ResultInstalled {
			return partition, outcome
		}
		successor := s.AwaitLeaderOtherThan(ctx, electionWait+cluster.TraitsOf(s.Cluster).Failover, s.Leader)
		if successor == "" {
			outcome.Notes = []string{"deposed-candidate only partitioned the leader, because no successor was elected in time."}
			return partition, outcome
		}
		Pause(ctx, commitTime)
		steps := candidacy(s, s.Leader, successor)
		partition.Links = append(partition.Links, minus(steps[0].cut, partition.Links)...)
		probes, err := partition.Become(ctx, steps[0].cut)
		outcome.Links, outcome.Probes = steps[0].cut, probes // checkers rely on the cut that holds from now on
		outcome = outcome.Unless(err)
		return partition.inStages(steps, false, outcome), outcome
	},
}

// electNode makes a running node the leader. Some damage stays hidden in a follower's memory, and a restart repairs it.
var electNode = Fault{
	Name: "elect-node", Strategy: "returning leader",
	Summary: "partition the cluster so that only one follower can win the next election",
	Details: "As a follow-up in the adaptive schedule, it elects a node that the previous fault targeted.",
	Class:   ClassNetwork, OnRequest: true, Minimum: 3, RealNodes: true, Uses: []Ability{ToCut, toReportLeader, toWait},
	Takes: []Resource{ClaimLinks}, Proof: stepProof, Patience: 2 * time.Minute,
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		followers := s.others()
		if disturbed := Without(followers, Without(followers, s.PreviousTargets...)...); len(disturbed) > 0 {
			followers = disturbed
		}
		candidate := Shuffled(followers, s.Rand)[:1]
		steps := candidacy(s, candidate[0], s.Leader)
		// The voters lose the leader first, so that the candidate's log is at least as long as theirs.
		partition, outcome := CutLinks(ctx, s.Cluster, candidate, minus(steps[0].cut, isolated(IDs(s.Cluster), candidate)))
		if outcome.Result != ResultInstalled {
			return partition, outcome
		}
		Pause(ctx, drainTime)
		partition.Links = steps[0].cut
		probes, err := partition.Become(ctx, steps[0].cut)
		outcome.Links, outcome.Probes = steps[0].cut, probes
		outcome = outcome.Unless(err)
		if err == nil {
			s.AwaitLeaderOtherThan(ctx, electionWait+cluster.TraitsOf(s.Cluster).Failover, s.Leader)
		}
		return partition.inStages(steps, false, outcome), outcome
	},
}

// candidacy returns the steps of an election among a bare majority that includes candidate and excludes leader. In the
// first step, the other nodes of that majority can reach only the candidate.
func candidacy(s *Scene, candidate, leader string) []step {
	nodes := IDs(s.Cluster)
	voters := Shuffled(Without(nodes, candidate, leader), s.Rand)
	voters = voters[:min(len(nodes)/2, len(voters))]
	majority := append([]string{candidate}, voters...)
	apart := Between(majority, Without(nodes, majority...))
	return []step{
		{cut: slices.Concat(apart, allLinks(voters))},
		{rest: candidacyTime + cluster.TraitsOf(s.Cluster).Failover, cut: apart},
	}
}

// AwaitLeaderOtherThan returns a leader that is not in former, or "" if there is none within patience.
func (s *Scene) AwaitLeaderOtherThan(ctx context.Context, patience time.Duration, former ...string) (leader string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_ = Eventually(ctx, 2*leaderPollInterval, func() error {
		leaders := Without(s.View.Leaders(ctx), former...)
		if len(leaders) == 0 {
			return ErrNoLeader
		}
		leader = leaders[len(leaders)-1]
		return nil
	})
	return leader
}
