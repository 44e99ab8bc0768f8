package primitive

import (
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// This file chooses the traps that hold messages.

// HoldTraps returns traps that hold one connection on each link, or all that are busy. Usually they reset the senders,
// so that newer messages overtake the held ones. Otherwise the senders wait, or give up by themselves.
func HoldTraps(s *nemesis.Scene, links []cluster.Link) (all []cluster.Trap) {
	most, reset := []int{1, 4, 4}[s.Rand.IntN(3)], s.Rand.IntN(4) > 0
	for _, l := range links {
		t := NewTrap(s, cluster.Hold, l.From, l.To, most)
		t.ResetSender = reset && l.To != cluster.Clients // or the client would not wait for the response
		if l.From == cluster.Clients || l.To == cluster.Clients {
			t.Most = min(most, 2) // each costs a client, and an operation with an unknown outcome
		}
		all = append(all, t)
	}
	return all
}

// Resetting makes all traps reset the senders.
func Resetting(traps []cluster.Trap) []cluster.Trap {
	for i := range traps {
		traps[i].ResetSender = true
	}
	return traps
}

// EitherWay returns one direction of the links between a node and each of the others. If both directions of a
// connection were held and both senders were reset, no socket would be left to receive anything.
func EitherWay(s *nemesis.Scene, node string, others []string) (links []cluster.Link) {
	for _, other := range others {
		if s.Rand.IntN(3) == 0 {
			links = append(links, cluster.Link{From: node, To: other})
		} else { // to a leader, this direction has forwarded requests as well as responses
			links = append(links, cluster.Link{From: other, To: node})
		}
	}
	return links
}

// RequestLinks returns the links from the clients to two of the nodes, including the leader if it is among them.
func RequestLinks(s *nemesis.Scene, nodes []string) []cluster.Link {
	nodes = nemesis.Shuffled(nodes, s.Rand)
	if slices.Contains(nodes, s.Leader) {
		nodes = append([]string{s.Leader}, nemesis.Without(nodes, s.Leader)...)
	}
	return nemesis.Towards([]string{cluster.Clients}, nodes[:min(2, len(nodes))])
}

// ResetsSenders reports whether one of the traps resets a sender.
func ResetsSenders(traps []cluster.Trap) bool {
	return slices.ContainsFunc(traps, func(t cluster.Trap) bool { return t.ResetSender || t.Action != cluster.Hold })
}
