package workload

import (
	"slices"
	"time"

	"coup/history"
)

const (
	// keysPerRound is how many keys are read at one node before the same keys are read at the next node.
	keysPerRound = 20
	// maxRefusals is the number of consecutive failed reads after which an optional node is skipped.
	maxRefusals = 5
)

// replicaReads are final reads of every key at every node, for systems in which some nodes may not serve reads. Each
// key must be read at each required node, or at any node if none is required. The other nodes are tried afterward, for
// as long as they respond, because in many systems only the leader serves.
type replicaReads struct {
	*FinalReads                // the reads that must succeed
	optional    []place        // not yet sent
	sent        map[int]string // the node of each optional read in flight, by process
	answered    map[place]bool
	refusals    map[string]int // consecutive failures of optional reads, by node
}

// NewReplicaReads returns final reads of every key at every node. The reads at the required nodes must succeed; without
// such nodes, one read of each key must. Everywhere and Alone in the options are ignored.
func NewReplicaReads(o FinalReadOptions, required []string) Final {
	all := o.Nodes
	required = slices.DeleteFunc(slices.Clone(required), func(node string) bool { return !slices.Contains(all, node) })
	o.Everywhere, o.Alone = len(required) > 0, false
	if o.Everywhere {
		o.Nodes = required
	}
	g := &replicaReads{FinalReads: NewFinalReads(o), sent: map[int]string{}, answered: map[place]bool{},
		refusals: map[string]int{}}
	// The order is not key by key, because a read at one node may repair the others just before they are asked. The first
	// node, which often holds the primary copy, comes last.
	if o.Everywhere {
		g.queue = nil
		for _, p := range rounds(o.Keys, required) {
			g.queue = append(g.queue, finalRead{place: p})
		}
	}
	others := slices.DeleteFunc(slices.Clone(all), func(node string) bool { return slices.Contains(required, node) })
	g.optional = rounds(o.Keys, others)
	return g
}

func rounds(keys, nodes []string) (all []place) {
	for some := range slices.Chunk(keys, keysPerRound) {
		for _, node := range slices.Backward(nodes) {
			for _, key := range some {
				all = append(all, place{key, node})
			}
		}
	}
	return all
}

// Next implements Generator.
func (g *replicaReads) Next(now time.Duration) Next {
	if len(g.missing) > 0 || now >= g.options.Until {
		return g.FinalReads.Next(now)
	}
	for len(g.optional) > 0 && (g.answered[g.optional[0]] || g.refusals[g.optional[0].node] >= maxRefusals) {
		g.optional = g.optional[1:]
	}
	if len(g.optional) == 0 {
		return Next{Kind: Done}
	}
	process, _, free := g.slots.claim()
	if !free {
		return Next{Kind: Wait, At: g.options.Until}
	}
	p := g.optional[0]
	g.optional, g.sent[process] = g.optional[1:], p.node
	op := Op{Process: process, F: history.Read, Key: p.key, Node: p.node, FollowerRead: true, Patient: true}
	return Next{Kind: Invoke, Op: op}
}

// Completed implements Generator.
func (g *replicaReads) Completed(e history.Event) {
	if e.Type == history.OK {
		g.answered[place{e.Key, e.Node}] = true
	}
	node, optional := g.sent[e.Process]
	if !optional {
		g.FinalReads.Completed(e)
		return
	}
	delete(g.sent, e.Process)
	g.slots.release(e)
	if g.refusals[node]++; e.Type == history.OK {
		g.refusals[node] = 0
	}
}

// servers learns which nodes serve reads while the cluster is healthy. A short warm-up may send a node too few reads to
// tell, so later reads count too, until one of them fails.
type servers struct {
	asked     map[int]string  // the node of each read in flight, by process
	ok, other map[string]int  // outcomes by node
	closed    bool            // the first fault has been injected
	failedAt  map[string]bool // nodes at which a read has failed
}

func (s *servers) invoked(op Op) {
	if s.asked == nil {
		s.asked, s.ok, s.other = map[int]string{}, map[string]int{}, map[string]int{}
		s.failedAt = map[string]bool{}
	}
	if op.F == history.Read {
		s.asked[op.Process] = op.Node
	}
}

func (s *servers) completed(e history.Event) {
	node, counted := s.asked[e.Process]
	delete(s.asked, e.Process)
	switch {
	case !counted || s.closed && s.failedAt[node]:
	case e.Type == history.OK:
		s.ok[node]++
	case s.closed: // a fault may explain the failure
		s.failedAt[node] = true
	default:
		s.other[node]++
		s.failedAt[node] = true
	}
}

// reliable returns the nodes that served nearly all of their reads, if there are several. A node that serves
// only its own shard is not among them.
func (s *servers) reliable(nodes []string) []string {
	const enough = 10
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return s.ok[n] < max(enough, 9*s.other[n]) })
	if len(nodes) < 2 {
		return nil
	}
	return nodes
}
