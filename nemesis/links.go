package nemesis

import (
	"slices"

	"coup/cluster"
)

// IsolatingLinks returns all links to and from the nodes in alone.
func IsolatingLinks(nodes, alone []string) (links []cluster.Link) {
	for _, l := range AllLinks(nodes) {
		if slices.Contains(alone, l.From) || slices.Contains(alone, l.To) {
			links = append(links, l)
		}
	}
	return links
}

// Towards returns the directed links from each node in from to each node in to.
func Towards(from, to []string) []cluster.Link {
	var links []cluster.Link
	for _, f := range from {
		for _, t := range to {
			if f != t {
				links = append(links, cluster.Link{From: f, To: t})
			}
		}
	}
	return links
}

// LinksWithout returns the links in a that are not in b.
func LinksWithout(a, b []cluster.Link) []cluster.Link {
	return slices.DeleteFunc(slices.Clone(a), func(l cluster.Link) bool { return slices.Contains(b, l) })
}

// Between returns the links between a and b, in both directions.
func Between(a, b []string) []cluster.Link { return append(Towards(a, b), Towards(b, a)...) }

// AllLinks returns the links from each node to each other node.
func AllLinks(nodes []string) []cluster.Link { return Towards(nodes, nodes) }

// PresentLinks returns the links whose two nodes are both currently in the cluster.
func PresentLinks(c cluster.Cluster, links []cluster.Link) []cluster.Link {
	nodes := IDs(c)
	return slices.DeleteFunc(slices.Clone(links), func(l cluster.Link) bool {
		return !slices.Contains(nodes, l.From) || !slices.Contains(nodes, l.To)
	})
}
