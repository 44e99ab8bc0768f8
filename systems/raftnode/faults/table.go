// Package faults implements the faults and recipes that only raftnode supports. They use its admin API and failpoints
// to change the membership, take snapshots, transfer leadership, disturb individual messages, and inject other faults
// at chosen events. Importing the package registers [Product] with package nemesis.
package faults

import (
	"errors"

	"coup/cluster"
	"coup/nemesis"
)

// Product holds the faults, recipes and events that are specific to raftnode.
var Product = nemesis.Product{Faults: own(), Recipes: recipes, Events: events(),
	Damages: damages}

func init() { nemesis.Know(Product) }

// own returns raftnode's faults, in the order in which they are shown to users.
func own() []nemesis.Fault {
	all := []nemesis.Fault{
		demote, island, rehang,

		repeating(anyNode, takeSnapshot, nemesis.Fault{
			Name: "snapshot", Minimum: 1, Summary: "order one node after another to take a snapshot",
			Proof: "the node reports a snapshot that covers more than before",
		}),
		repeating(anyNode, truncateLog, nemesis.Fault{
			Name: "truncate", Minimum: 1,
			Summary: "order one node after another to take a snapshot and drop the log that it covers",
			Details: "This drops entries that other nodes still need, too.",
			Proof:   "the node reports that its log begins after the snapshot, and later than before",
		}),
		repeating(leads, handOver, nemesis.Fault{
			Name: "transfer", Minimum: 3, Summary: "transfer leadership to a random voter, repeatedly",
			Proof: "that voter reports that it has led a later term",
		}),
		repeating(leads, giveUp, nemesis.Fault{
			Name: "step-down", Minimum: 3, Summary: "order the leader to step down, repeatedly",
			Proof: "the leader reports that its leadership is over, and some node that it has led a later term",
		}),

		failRead,
		messages{
			draw: func(rng nemesis.Rand) cluster.MessageFaults {
				return cluster.MessageFaults{Late: drawLateShare(rng), Longest: drawLate(rng)}
			},
			parameter: nemesis.Delays(leastLate, mostLate), hit: func(c cluster.MessageCounts) uint64 { return c.Late },
		}.on(nemesis.Fault{
			Name: "delay-messages", Summary: "delay messages between nodes, so that later ones overtake them",
			Details: "From 5 to 40 % of the requests and answers are delayed, or all, each by at most 100 ms to 1 s, as drawn. The node " +
				"that asked holds the answer, so it may arrive after its sender was cut off, killed or removed.",
		}),
		messages{
			draw: func(rng nemesis.Rand) cluster.MessageFaults {
				return cluster.MessageFaults{Twice: drawShare(rng, 5, 50), Longest: drawLate(rng)}
			},
			parameter: nemesis.Shares(0.01, 1), hit: func(c cluster.MessageCounts) uint64 { return c.Twice },
		}.on(nemesis.Fault{
			Name: "duplicate-messages", Summary: "deliver a share of the requests between nodes a second time, later",
			Details: "The share is from 5 to 50 %, as drawn. The second time is as late as with `delay-messages`.",
		}),
		messages{
			draw: func(rng nemesis.Rand) cluster.MessageFaults {
				return cluster.MessageFaults{Lost: drawShare(rng, 2, 15)}
			},
			parameter: nemesis.Shares(0.01, 0.2), hit: func(c cluster.MessageCounts) uint64 { return c.Lost },
		}.on(nemesis.Fault{
			Name:    "lose-messages",
			Summary: "lose a share of the requests and answers between nodes, which no connection sends again",
			Details: "The share is from 2 to 15 %, as drawn.",
		}),

		administrators, outdateSnapshot,
		absence(false, nemesis.Fault{
			Name:    "amnesia",
			Summary: "cut a voter off, give others empty disks, and leave it alone with them: they must elect nobody",
			Details: "By the members that the voter remembers, they are a majority with it. But a node that lost its " +
				"disk has no vote. Otherwise they would elect a second leader beside that of the other nodes.",
		}),
		absence(true, nemesis.Fault{
			Name:    "strangers",
			Summary: "cut a voter off, replace others by new nodes, and leave it alone with them: they must elect a leader",
			Details: "They are a majority, but the voter has never heard of the new nodes. It must give its vote to " +
				"any node that asks, member or not (Raft thesis, 4.2.3).",
		}),
	}
	for i, f := range all {
		all[i] = ofRaftnode(f)
	}
	return all
}

// ofRaftnode restricts a fault to clusters that run raftnode.
func ofRaftnode(f nemesis.Fault) nemesis.Fault {
	f.Systems = "raftnode"
	f.Uses = append([]nemesis.Ability{func(c cluster.Cluster) error {
		if cluster.TraitsOf(c).Orders {
			return nil
		}
		return errors.New("raftnode: other systems take no such orders")
	}}, f.Uses...)
	if with := f.Value.With; with != nil {
		f.Value.With = func(value string) (nemesis.Fault, error) {
			other, err := with(value)
			return ofRaftnode(other), err
		}
	}
	return f
}
