package actions

import (
	"slices"
	"strings"

	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
)

// between returns the links in both directions between one side and the other nodes.
func between(side, nodes []string) (links []record.Link) {
	for _, l := range nemesis.Between(side, nemesis.Without(nodes, side...)) {
		links = append(links, record.Link(l))
	}
	return links
}

// ends returns the nodes at either end of the links, sorted.
func ends(links []record.Link) (nodes []string) {
	for _, l := range links {
		nodes = append(nodes, l.From, l.To)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// busiest returns the first node from which most of the links start. links must not be empty.
func busiest(links []record.Link) string {
	count := map[string]int{}
	for _, l := range links {
		count[l.From]++
	}
	return slices.MaxFunc(links, func(a, b record.Link) int { return count[a.From] - count[b.From] }).From
}

// hubs returns few nodes such that every link has one of them at an end. For a partition, that is its smaller side.
func hubs(links []record.Link) (nodes []string) {
	for left := slices.Clone(links); len(left) > 0; {
		hub := busiest(left)
		nodes = append(nodes, hub)
		left = slices.DeleteFunc(left, func(l record.Link) bool { return l.From == hub || l.To == hub })
	}
	slices.Sort(nodes)
	return nodes
}

// describeLinks returns text such as "n3 ↔ n1 n2", or "" for no links. Each group begins with the node that is most
// affected.
func describeLinks(links []record.Link) string {
	var mutual, oneWay []record.Link
	for _, l := range links {
		if slices.Contains(links, record.Link{From: l.To, To: l.From}) {
			mutual = append(mutual, l)
		} else {
			oneWay = append(oneWay, l)
		}
	}
	return strings.Join(slices.Concat(groupLinks(mutual, " ↔ ", true), groupLinks(oneWay, " → ", false)), ", ")
}

func groupLinks(links []record.Link, arrow string, mutual bool) (groups []string) {
	for len(links) > 0 {
		hub := busiest(links)
		var peers []string
		links = slices.DeleteFunc(links, func(l record.Link) bool {
			if l.From == hub {
				peers = append(peers, l.To)
			}
			return l.From == hub || mutual && l.To == hub
		})
		slices.Sort(peers)
		groups = append(groups, hub+arrow+strings.Join(slices.Compact(peers), " "))
	}
	return groups
}

// Cuts returns text such as "n3 ↔ n1 n2, and at times n1 ↔ n2", or "" if the action cut no link.
func (in Injection) Cuts() string {
	links := func(all []cluster.Link, except []cluster.Link) (kept []record.Link) {
		for _, l := range all {
			if !slices.Contains(except, l) {
				kept = append(kept, record.Link(l))
			}
		}
		return kept
	}
	text := describeLinks(links(in.Install.Links, nil))
	if others := links(in.Heal.Links, in.Install.Links); text != "" && len(others) > 0 {
		text += ", and at times " + describeLinks(others)
	}
	return text
}
