package txn

import (
	"math"
	"time"
)

// components holds the strongly connected components of a graph that is restricted to some kinds of dependencies.
//
// A node is a transaction or, under snapshot isolation, half of one: transaction n starts at node 2n and commits at
// node 2n+1. An information flow leads from a commit to a start. An anti-dependency leads from the start of the
// transaction that missed a version to the commit that created it.
type components struct {
	g      *graph
	kinds  dependency
	halves int32 // nodes per transaction: 2 if start and commit are separate, else 1
	// lossy is true if a transaction may overwrite a version without having seen it. The version order then orders only
	// the commits.
	lossy bool

	part   []int32         // component of each node; a component with several nodes has a cycle
	size   []int32         // size of each component
	soon   []time.Duration // earliest completion reachable from each node; see late
	cyclic bool
	tardy  bool // some node is late
}

func (c *components) start(node int32) int32  { return node * c.halves }
func (c *components) commit(node int32) int32 { return (node+1)*c.halves - 1 }

func (c *components) virtual(node int32) bool { return int(node) >= len(c.g.h.txns) }

// follow returns the node to which an edge leads from the node from, or -1 if the edge does not apply.
func (c *components) follow(from int32, e edge) int32 {
	why, to := e.dependency(), e.to()
	if why&c.kinds == 0 {
		return -1
	}
	blind := why&(misses|onwards) != 0
	if c.halves == 2 && blind == (from&1 == 1) {
		return -1
	}
	if (blind || c.lossy && why&overwrites != 0) && !c.virtual(to) {
		return c.commit(to)
	}
	return c.start(to)
}

// connect finds the strongly connected components with an iterative form of Tarjan's algorithm.
func (g *graph) connect(level forbids) *components {
	c := &components{g: g, kinds: level.counts(), halves: 1}
	if level.strength == prefix || level.strength == snapshot {
		c.halves, c.lossy = 2, level.strength == prefix
	}
	halves := c.halves
	nodes := int32(g.nodes) * halves
	const unmet, done = 0, math.MaxInt32
	c.part, c.soon = make([]int32, nodes), make([]time.Duration, nodes)
	low := make([]int32, nodes) // lowlink: starts as the visit order, from 1; done once the component is known
	at := make([]uint32, nodes) // next edge to follow from each node
	var path, open []int32
	met := int32(0)
	enter := func(v int32) {
		met++
		low[v], c.part[v], c.soon[v] = met, met, never
		if v == c.commit(v/halves) {
			c.soon[v] = g.end(v / halves)
		}
		at[v] = g.first[v/halves]
		path, open = append(path, v), append(open, v)
	}
	for root := range nodes {
		if low[root] != unmet {
			continue
		}
		enter(root)
	walk:
		for len(path) > 0 {
			v := path[len(path)-1]
			node := v / halves
			last := g.first[node+1]
			if v != c.commit(node) && !c.virtual(node) {
				last++ // implicit edge from a transaction's start to its commit
			}
			for at[v] < last {
				to := v + 1
				if at[v] < g.first[node+1] {
					to = c.follow(v, g.edges[at[v]])
				}
				if to < 0 {
					at[v]++
					continue
				}
				if low[to] == unmet {
					enter(to)
					continue walk
				}
				at[v]++
				if low[to] != done {
					low[v] = min(low[v], low[to])
				}
				c.soon[v] = min(c.soon[v], c.soon[to])
			}
			path = path[:len(path)-1]
			if low[v] != c.part[v] {
				continue
			}
			size := int32(0)
			for member := int32(-1); member != v; size++ {
				member = open[len(open)-1]
				open = open[:len(open)-1]
				low[member], c.part[member], c.soon[member] = done, int32(len(c.size)), c.soon[v]
			}
			c.size = append(c.size, size)
			c.cyclic = c.cyclic || size > 1
		}
	}
	for v := range c.part {
		c.tardy = c.tardy || c.late(int32(v))
	}
	return c
}

// late reports whether a node reaches one that completed before it started, which contradicts real time.
func (c *components) late(v int32) bool {
	node := v / c.halves
	return v == c.start(node) && c.soon[v] < c.g.begin(node)
}
