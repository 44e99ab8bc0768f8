package nemesis

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
)

// splitVote finds nodes that vote twice in a term (Raft paper, section 5.2). Random election timeouts exist to keep two
// nodes from campaigning at once, so ordinary elections seldom test that rule.
var splitVote = Fault{
	Name: "split-vote", Strategy: "split vote",
	Summary: "partition the leader, and pause half of the nodes until the other followers campaign for their votes",
	Details: "The candidates can reach only the paused nodes, which get all vote requests at once when they resume.",
	Class:   ClassProcess, OnRequest: true, Halts: true, Minimum: 5, RealNodes: true, Patience: 2 * time.Minute,
	Evidence: []Evidence{OfFreezing, OfLinks}, Takes: ClaimEverything,
	Uses:  []Ability{ToFreeze, ToCut, toReportLeader, toWait},
	Proof: pauseProof + "; " + cutProof, Do: pauseVoters,
}

func pauseVoters(ctx context.Context, s *Scene) (Installed, Outcome) {
	nodes := IDs(s.Cluster)
	voters := Shuffled(s.others(), s.Rand)[:len(nodes)/2]
	slices.Sort(voters)
	candidates := Without(s.others(), voters...)

	// The voters lose the leader first, so that they no longer defend it, and their logs are the shortest.
	partition, cut := CutLinks(ctx, s.Cluster, voters, Between(voters, []string{s.Leader}))
	if cut.Result != ResultInstalled {
		return partition, cut
	}
	s.awaitElectionTimeouts(ctx, voters)
	paused, frozen := Freezing.Hit(ctx, s.Cluster, voters)
	if paused == nil {
		return partition, cut.Unless(errors.New(frozen.Reason))
	}
	cut.Links = slices.Concat(isolated(nodes, []string{s.Leader}), allLinks(candidates))
	partition.Links = cut.Links
	var err error
	cut.Probes, err = partition.Become(ctx, cut.Links)
	s.awaitElectionTimeouts(ctx, candidates)

	f := Compose(s.Cluster, paused).Then(func(ctx context.Context, _ *Outcome) error {
		Pause(ctx, leadTime)
		return nil
	})
	f.Parts = append(f.Parts, partition)
	return f, frozen.and(cut.Unless(err))
}

// awaitElectionTimeouts waits, for a limited time, until none of some nodes follows the scene's leader.
func (s *Scene) awaitElectionTimeouts(ctx context.Context, nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, candidacyTime+cluster.TraitsOf(s.Cluster).Failover)
	defer cancel()
	watcher, watches := s.View.(Watcher)
	namesLeader := watches && watcher.Watch().node(nodes[0]).Leader != ""
	follows := func(id string) bool {
		if !watches {
			return true
		}
		n := watcher.Watch().node(id)
		return !n.Responded || n.Role == RoleFollower && (n.Leader == s.Leader || !namesLeader)
	}
	for ctx.Err() == nil && len(nodes) > 0 {
		Pause(ctx, stagePoll)
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(id string) bool { return !follows(id) })
	}
}
