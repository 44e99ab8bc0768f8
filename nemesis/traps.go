package nemesis

import (
	"slices"

	"coup/cluster"
)

// This file chooses the traps that hold messages.

// holds returns traps that hold one connection on each link, or all that are busy. Usually they reset the senders, so
// that newer messages overtake the held ones. Otherwise the senders wait, or give up by themselves.
func holds(s *Scene, links []cluster.Link) (all []cluster.Trap) {
	most, reset := []int{1, 4, 4}[s.Rand.IntN(3)], s.Rand.IntN(4) > 0
	for _, l := range links {
		t := trap(s, cluster.Hold, l.From, l.To, most)
		t.ResetSender = reset && l.To != cluster.Clients // or the client would not wait for the response
		if l.From == cluster.Clients || l.To == cluster.Clients {
			t.Most = min(most, 2) // each costs a client, and an operation with an unknown outcome
		}
		all = append(all, t)
	}
	return all
}

// resetting makes all traps reset the senders.
func resetting(traps []cluster.Trap) []cluster.Trap {
	for i := range traps {
		traps[i].ResetSender = true
	}
	return traps
}

// eitherWay returns one direction of the links between a node and each of the others. If both directions of a
// connection were held and both senders were reset, no socket would be left to receive anything.
func eitherWay(s *Scene, node string, others []string) (links []cluster.Link) {
	for _, other := range others {
		if s.Rand.IntN(3) == 0 {
			links = append(links, cluster.Link{From: node, To: other})
		} else { // to a leader, this direction has forwarded requests as well as responses
			links = append(links, cluster.Link{From: other, To: node})
		}
	}
	return links
}

// requests returns the links from the clients to two of the nodes, including the leader if it is among them.
func requests(s *Scene, nodes []string) []cluster.Link {
	nodes = Shuffled(nodes, s.Rand)
	if slices.Contains(nodes, s.Leader) {
		nodes = append([]string{s.Leader}, Without(nodes, s.Leader)...)
	}
	return towards([]string{cluster.Clients}, nodes[:min(2, len(nodes))])
}

// resetsSenders reports whether one of the traps resets a sender.
func resetsSenders(traps []cluster.Trap) bool {
	return slices.ContainsFunc(traps, func(t cluster.Trap) bool { return t.ResetSender || t.Action != cluster.Hold })
}
