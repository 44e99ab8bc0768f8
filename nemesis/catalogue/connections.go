package catalogue

import (
	"context"
	"errors"
	"slices"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
)

// connectionsGroup selects the faults of single connections. They are not in the group "network", whose schedules would
// change.
const connectionsGroup = "connections"

// A party limits a fault to the connections between nodes, or to those of clients. The zero value means both.
type party string

const (
	partyNodes   party = "nodes"
	partyClients party = "clients"
)

var parties = nemesis.Parameter[party]{
	Meaning: "`nodes` or `clients`, whose connections alone it affects",
	Wrong:   "neither nodes nor clients",
	Show:    func(p party) string { return string(p) },
	Set: func(_ party, value string) (party, bool) {
		return party(value), party(value) == partyNodes || party(value) == partyClients
	},
}

// only returns the traps that concern the party.
func (p party) only(traps []cluster.Trap) []cluster.Trap {
	return slices.DeleteFunc(traps, func(t cluster.Trap) bool {
		return p != "" && nemesis.OfClients(t.Link) != (p == partyClients)
	})
}

// A connectionFault describes a fault that sets traps around one node.
type connectionFault struct {
	party party
	focus func(s *nemesis.Scene) string
	traps func(s *nemesis.Scene, node string) []cluster.Trap
	// late, if not nil, is the script that sets the traps and causes the event that held bytes wait for. Its name for
	// the node is victim.
	late *player.Scripted
	// sparesClients means that it sets no trap for them, so it takes no value.
	sparesClients bool
}

// on fills in f.
func (c connectionFault) on(f nemesis.Fault) nemesis.Fault {
	plain := f
	// The faults run alone, because a trap cannot tell the admin commands of another fault from the requests of clients.
	f.Groups, f.OnRequest, f.RealNodes, f.Takes = []string{connectionsGroup}, true, true, nemesis.ClaimEverything
	f.Minimum, f.Uses, f.Do = max(f.Minimum, 1), append(slices.Clip(f.Uses), primitive.ToIntercept), c.install
	f.Needs, f.Evidence = ", and kernel support (see `coup doctor`)", append(slices.Clip(f.Evidence), nemesis.OfConnections)
	if c.late != nil {
		f = c.scripted().On(f)
	}
	if f.HoldsMessages = c.late != nil; f.Class == "" {
		f.Class = nemesis.ClassNetwork
	}
	if c.party == partyNodes {
		f.Minimum = max(f.Minimum, 2)
	}
	if !c.sparesClients {
		f.Value = parties.Value(c.party, func(p party) nemesis.Fault {
			other := c
			other.party = p
			return other.on(plain)
		})
	}
	return f
}

// scripted returns the script of the fault, aimed at its node and its party.
func (c connectionFault) scripted() player.Scripted {
	aimed := *c.late
	aimed.Vary = func(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
		node := c.focus(s)
		sc.Cast = map[string][]string{"victim": {node}}
		sc.Traps = c.party.only(c.traps(s, node))
		if s.Rand.IntN(3) == 0 {
			sc.Held = ""
		}
		if err := nemesis.Claim(s.View, nemesis.Resource{Kind: nemesis.TheProcess, Node: node}); err != nil ||
			c.late.Vary == nil {
			return err
		}
		return c.late.Vary(ctx, s, sc)
	}
	return aimed
}

func (c connectionFault) install(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	node := c.focus(s)
	if err := nemesis.Claim(s.View, nemesis.Resource{Kind: nemesis.TheProcess, Node: node}); err != nil {
		return nil, nemesis.Skipped(err)
	}
	traps := &primitive.TrapSet{Cluster: s.Cluster, Network: s.Cluster.(cluster.Interceptor),
		Set: c.party.only(c.traps(s, node))}
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{node}}
	err := traps.Arm(ctx, s.View)
	if errors.Is(err, primitive.ErrNoTraffic) && traps.Heal(ctx).Result == nemesis.ResultHealed {
		return nil, nemesis.Skipped(err)
	}
	outcome.Connections = &nemesis.Connections{Catches: traps.Catches}
	return traps, outcome.Unless(err)
}

const resetProof = "the kernel of the sender responds with a reset to packets of the connection"

// loseResponse finds retries that are not deduplicated, and requests that are reported as failed although they took
// effect.
var loseResponse = connectionFault{
	focus: nemesis.LeaderOf,
	traps: func(s *nemesis.Scene, leader string) []cluster.Trap {
		all := primitive.ClientTraps(s, cluster.LoseResponse, leader)
		for _, follower := range nemesis.Without(nemesis.IDs(s.Cluster), leader) {
			// Many systems respond on a connection of its own, where a reset has the same effect.
			if s.Rand.IntN(4) == 0 {
				all = append(all, primitive.NewTrap(s, cluster.Reset, leader, follower, 2))
			} else {
				all = append(all, primitive.NewTrap(s, cluster.LoseResponse, follower, leader, 3))
			}
		}
		return all
	},
}.on(nemesis.Fault{
	Name: "lose-response", Strategy: "lost response",
	Summary: "let requests of clients and followers arrive, discard the responses, and reset their connections",
	Details: "Between nodes, that includes the requests that followers forward to the leader.",
	Proof:   "the receiver acknowledges the request, the sender never acknowledges the response, and " + resetProof,
})

// resetConnection finds mistakes in reconnecting: messages that are assumed to have arrived, or are sent twice.
var resetConnection = connectionFault{
	focus: func(s *nemesis.Scene) string {
		if s.Rand.IntN(4) > 0 && s.Prefer != nemesis.RoleFollower {
			return s.Leader
		}
		return nemesis.AnyNode(s)
	},
	traps: func(s *nemesis.Scene, node string) []cluster.Trap {
		all := primitive.ClientTraps(s, cluster.Reset, node)
		for _, other := range nemesis.Without(nemesis.IDs(s.Cluster), node) {
			ends := nemesis.Shuffled([]string{node, other}, s.Rand)
			all = append(all, primitive.NewTrap(s, cluster.Reset, ends[0], ends[1], 1+s.Rand.IntN(3)))
		}
		return all
	},
}.on(nemesis.Fault{
	Name: "reset-connection", Strategy: "lost response",
	Summary: "reset busy connections of clients and of one node in mid-stream; the bytes in flight are lost",
	Proof:   resetProof,
})
