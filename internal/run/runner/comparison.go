package runner

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/record"
	"coup/internal/format"
	"coup/nemesis"
)

const (
	// comparisonBound is how long coup waits for nodes that have caught up to report hashes at common positions.
	comparisonBound = 10 * time.Second
	// comparisonPoll is the time between two rounds meanwhile. In a log that never rests, a node is at a position only
	// for a moment.
	comparisonPoll = 5 * time.Millisecond
)

// A comparison groups the nodes whose hashes can be compared, directly or through other nodes.
type comparison struct {
	least  uint64            // the highest position in the first round; earlier ones say nothing about the latest entries
	first  map[uint64]string // the first node that was seen at each position
	joined map[string]string // leads from a node toward the one that stands for its group
}

func newComparison(round []record.Observation) comparison {
	c := comparison{least: 1, first: map[uint64]string{}, joined: map[string]string{}}
	for _, o := range round {
		c.least = max(c.least, o.HashPosition())
	}
	return c
}

// take merges the groups of nodes that were seen at the same position.
func (c comparison) take(round []record.Observation) {
	for _, o := range round {
		position := o.HashPosition()
		if position < c.least {
			continue
		}
		if other, seen := c.first[position]; !seen {
			c.first[position] = o.Node
		} else if own, theirs := c.group(o.Node), c.group(other); own != theirs {
			c.joined[own] = theirs
		}
	}
}

// group returns the node that stands for a node's group.
func (c comparison) group(node string) string {
	for c.joined[node] != "" {
		node = c.joined[node]
	}
	return node
}

// outsiders returns the nodes that are not in the largest group.
func (c comparison) outsiders(nodes []string) []string {
	var largest []string
	for _, node := range nodes {
		group := slices.DeleteFunc(slices.Clone(nodes), func(other string) bool { return c.group(other) != c.group(node) })
		if len(group) > len(largest) {
			largest = group
		}
	}
	return nemesis.Without(nodes, largest...)
}

// hashingNodes returns the nodes of the latest round that have reported a hash in this run, except for those that may
// be down on purpose.
func (l *loop) hashingNodes() (nodes []string) {
	for _, o := range l.writers.required(l.round.Nodes) {
		if l.monitor.hashed[o.Node] && (o.Error == "" || l.options.MaxReign == 0) {
			nodes = append(nodes, o.Node)
		}
	}
	return nodes
}

// awaitComparison records the status of the nodes until their hashes can be compared. Nodes that have caught up need
// not be at the same index yet. It leaves those that it has given up on in l.uncompared.
func (l *loop) awaitComparison() {
	usual := l.poller.every
	l.poller.every = comparisonPoll
	defer func() { l.poller.every = usual }()
	l.uncompared = nil
	c := newComparison(l.round.Nodes)
	limit := l.deadline(comparisonBound)
	for !l.broken() {
		c.take(l.round.Nodes)
		left := c.outsiders(l.hashingNodes())
		if len(left) == 0 || limit.over() {
			l.uncompared = left
			return
		}
		l.monitor.forget()
		l.step(min(limit.end(), l.injector.act(l.world.Now())))
	}
}

// comparisonFindings returns a doubt if the last comparison has left out a node.
func (l *loop) comparisonFindings() []record.Reason {
	if len(l.uncompared) == 0 {
		return nil
	}
	return []record.Reason{{Verdict: record.Inconclusive, Checker: NameRun, Doubt: doubt.UncomparedReplicas,
		Text: fmt.Sprintf("coup could not compare the state of %s with the other nodes: for %s at the end of the "+
			"run, they reported no hash at a common index. Let the log rest while no client writes.",
			strings.Join(l.uncompared, ", "), format.Short(comparisonBound))}}
}
