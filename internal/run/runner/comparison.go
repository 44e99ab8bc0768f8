package runner

import (
	"slices"
	"time"

	"coup/checker/record"
)

// comparisonBound is how long coup waits for nodes that have caught up to report hashes at a common position. In a log
// that never rests, they may not.
const comparisonBound = 3 * time.Second

// A comparison collects the positions at which each node has hashed its state.
type comparison struct {
	least     uint64 // the highest position in the first round; earlier ones say nothing about the latest entries
	positions map[string][]uint64
}

// take records a round of responses, and reports whether the nodes with a hash can all be compared with the first one.
func (c *comparison) take(round []record.Observation) (complete bool) {
	round = slices.DeleteFunc(slices.Clone(round), func(o record.Observation) bool { return o.HashPosition() == 0 })
	if c.positions == nil {
		c.positions = map[string][]uint64{}
		for _, o := range round {
			c.least = max(c.least, o.HashPosition())
		}
	}
	for _, o := range round {
		if position := o.HashPosition(); position >= c.least {
			c.positions[o.Node] = append(c.positions[o.Node], position)
		}
	}
	for _, o := range round {
		shared := func(position uint64) bool { return slices.Contains(c.positions[round[0].Node], position) }
		if !slices.ContainsFunc(c.positions[o.Node], shared) {
			return false
		}
	}
	return true
}

// awaitComparison records the status of the nodes until their hashes can be compared. Nodes that have caught up need
// not be at the same index yet.
func (l *loop) awaitComparison() {
	var c comparison
	end := l.world.Now() + comparisonBound
	for !c.take(l.round.Nodes) && l.world.Now() < end && !l.broken() {
		l.monitor.forget()
		l.step(min(end, l.injector.act(l.world.Now())))
	}
}
