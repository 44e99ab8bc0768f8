package faults

import (
	"context"
	"fmt"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/raftnode/raft"
)

// toReform lists the abilities that membership changes need, and toReformWithCuts also that to cut links.
var (
	toReform         = []nemesis.Ability{nemesis.ToGrow, nemesis.ToKill}
	toReformWithCuts = []nemesis.Ability{nemesis.ToGrow, nemesis.ToKill, nemesis.ToCut}
)

var demote = reconfig.ChangingOnce(func(voters []string, _ string, rng nemesis.Rand) reconfig.Change {
	return reconfig.Change{Demote: nemesis.Shuffled(voters, rng)[:1+rng.IntN((len(voters)-1)/2)]}
}, false, nemesis.Fault{Name: "demote", Minimum: 3,
	Summary: "demote a minority of the voters, possibly including the leader; they are promoted again later"})

// holdMembers is like [reconfig.Hold]. It also replaces the scene's leader with the one that a quorum confirms.
func holdMembers(ctx context.Context, s *nemesis.Scene) (*reconfig.Held, error) {
	held, err := reconfig.Hold(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("the members are not the expected ones: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, nemesis.ProofTime)
	defer cancel()
	session := adminSession{raftnodes: raftnodesOf(s.Cluster), leader: s.Leader}
	if _, err := session.members(ctx); err != nil {
		return nil, err
	}
	s.Leader = session.leader
	return held, nil
}

func names(nodes []raft.NodeID) (all []string) {
	for _, id := range nodes {
		all = append(all, string(id))
	}
	return all
}

// recordOf converts a configuration to the form that a run records.
func recordOf(c raft.Configuration) *cluster.Members {
	m := &cluster.Members{Voters: names(c.Voters), Outgoing: names(c.Outgoing), Learners: names(c.Learners),
		LearnersNext: names(c.LearnersNext), Promote: names(c.Promote), ReadOnly: names(c.ReadOnly), Cluster: c.Cluster}
	for id, address := range c.Addresses {
		if m.Addresses == nil {
			m.Addresses = map[string]string{}
		}
		m.Addresses[string(id)] = address
	}
	return m
}
