package reconfig

import (
	"context"
	"errors"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// TornJoin replaces a node with an empty one, which loses power while it creates its first files.
var TornJoin = nemesis.Fault{
	Name:    "torn-join",
	Summary: "replace a node, and cut the new node's power during one of its first fsyncs; it restarts later",
	Class:   nemesis.ClassOther, OnRequest: true, KeepsQuorum: true, Minimum: 3, RealNodes: true,
	Halts: true, Patience: 2 * primitive.TearTime, Systems: "etcd, nats, hashicorp", Evidence: []nemesis.Evidence{nemesis.OfDeath},
	Uses:  []nemesis.Ability{nemesis.ToLosePower, toReplace, nemesis.ToGrow, nemesis.ToKill},
	Takes: []nemesis.Resource{memberList},
	Proof: "the new node is dead; after healing, it is running and a majority reports it as a member",
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		replaced, outcome := changeMembers(ctx, s, emptyDisk)
		if outcome.Result != nemesis.ResultInstalled {
			return replaced, outcome
		}
		node := outcome.Targets[0]
		err := replaced.(*heldChange).startEmpty(ctx, node)
		if err == nil {
			b := &primitive.BrokenDisk{Broken: primitive.BrokenNode(s, node)}
			outcome.Processes, err = b.Tear(ctx, s.Rand, "")
		}
		return replaced, outcome.Unless(err)
	},
}

// toReplace requires the generic membership API.
var toReplace nemesis.Ability = func(c cluster.Cluster) error {
	if API(c) == nil {
		return errors.New("a system whose members coup can change: etcd, nats or hashicorp")
	}
	return nil
}
