// Package faults implements the faults and recipes that only raftnode supports. They use its admin API and failpoints
// to change the membership, take snapshots, transfer leadership, disturb individual messages, and inject other faults
// at chosen events. Importing the package registers [Product] with package nemesis.
package faults

import (
	"errors"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// Product holds the faults, recipes and events that are specific to raftnode.
var Product = nemesis.Product{Faults: own(), Recipes: recipes, Events: events(),
	Damages: damages}

func init() { nemesis.Know(Product) }

// own returns raftnode's faults, in the order in which they are shown to users.
func own() []nemesis.Fault {
	all := []nemesis.Fault{
		demote, isolatedRemoval, switchUpstream,

		repeating(anyNode, takeSnapshot, nemesis.Fault{
			Name: "snapshot", Minimum: 1, Summary: "make one node after another take a snapshot",
			Proof: "the node reports a snapshot that covers more entries than before",
		}),
		repeating(anyNode, truncateLog, nemesis.Fault{
			Name: "truncate", Minimum: 1,
			Summary: "make one node after another take a snapshot and discard the log entries that it covers",
			Details: "This also discards entries that other nodes still need.",
			Proof:   "the node reports that its log starts after the snapshot, at a higher index than before",
		}),
		repeating(leads, handOver, nemesis.Fault{
			Name: "transfer", Minimum: 3, Summary: "transfer leadership to a random voter, repeatedly",
			Proof: "the target voter reports that it has led a later term",
		}),
		repeating(leads, giveUp, nemesis.Fault{
			Name: "step-down", Minimum: 3, Summary: "make the leader step down, repeatedly",
			Proof: "the leader reports that its leadership has ended, and some node reports that it has led a later term",
		}),

		failRead,
		messages{
			draw: func(rng nemesis.Rand) cluster.MessageFaults {
				return cluster.MessageFaults{Late: randomDelayedShare(rng), Longest: randomDelay(rng)}
			},
			parameter: primitive.Delays(leastLate, mostLate), hit: func(c cluster.MessageCounts) uint64 { return c.Late },
		}.on(nemesis.Fault{
			Name: "delay-messages", Summary: "delay messages between nodes, so that later ones overtake them",
			Details: "Either 5% to 40% of the requests and responses are delayed, or all of them, up to a random limit " +
				"between 100 ms and 1 s. The requesting node holds the response, so it may arrive after its sender was " +
				"partitioned, killed or removed.",
		}),
		messages{
			draw: func(rng nemesis.Rand) cluster.MessageFaults {
				return cluster.MessageFaults{Twice: randomShare(rng, 5, 50), Longest: randomDelay(rng)}
			},
			parameter: primitive.Shares(0.01, 1), hit: func(c cluster.MessageCounts) uint64 { return c.Twice },
		}.on(nemesis.Fault{
			Name: "duplicate-messages", Summary: "deliver a fraction of the requests between nodes a second time, after a delay",
			Details: "The fraction is chosen at random between 5% and 50%. The duplicate is delayed as in `delay-messages`.",
		}),
		messages{
			draw: func(rng nemesis.Rand) cluster.MessageFaults {
				return cluster.MessageFaults{Lost: randomShare(rng, 2, 15)}
			},
			parameter: primitive.Shares(0.01, 0.2), hit: func(c cluster.MessageCounts) uint64 { return c.Lost },
		}.on(nemesis.Fault{
			Name:    "lose-messages",
			Summary: "drop a fraction of the requests and responses between nodes, with no retransmission by the connection",
			Details: "The fraction is chosen at random between 2% and 15%.",
		}),

		jointReconfig, supersededSnapshot, amnesia, unknownMembers,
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
		if cluster.TraitsOf(c).AdminAPI {
			return nil
		}
		if to := cluster.TraitsOf(c).Attached; to != nil && to.Pods != nil {
			return errors.New("raftnode's admin commands, which coup does not send to pods")
		}
		return errors.New("raftnode: other systems do not accept these admin commands")
	}}, f.Uses...)
	if with := f.Value.With; with != nil {
		f.Value.With = func(value string) (nemesis.Fault, error) {
			other, err := with(value)
			return ofRaftnode(other), err
		}
	}
	return f
}
