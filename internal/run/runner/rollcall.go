package runner

import (
	"fmt"
	"slices"

	"coup/checker"
)

// A shortfall says why the nodes have not reached a goal. Its zero value means that they have.
type shortfall struct {
	text  string
	nodes []string // those that the text names
}

func (s shortfall) none() bool { return s.text == "" }

// A rollCall waits until each node has followed a leader, and has caught up with it if that is required. Unlike
// disagreement and divergence, it lets them do so at different times: while leaders exit as planned, a slow cluster may
// never have all its nodes up at once.
type rollCall struct {
	roles   bool   // the nodes report their leader
	catchUp bool   // each must also apply target
	target  uint64 // the highest index that was known to be committed when the first leader was seen
	led     bool   // a leader has been seen
	present map[string]bool
}

// take records a round of responses, and returns what is still missing.
func (c *rollCall) take(round []checker.Observation) (missing shortfall) {
	if len(round) == 0 {
		return unresponsive(round)
	}
	if !c.led {
		for _, o := range round {
			c.target, c.led = max(c.target, o.Commit), c.led || o.Role == roleLeader
		}
	}
	for _, o := range round {
		if why := c.lacks(o, round); why.none() {
			c.present[o.Node] = true
		} else if !c.present[o.Node] && missing.none() {
			missing = why
		}
	}
	return missing
}

func (c *rollCall) lacks(o checker.Observation, round []checker.Observation) shortfall {
	if o.Error != "" || !c.roles {
		return unresponsive([]checker.Observation{o})
	}
	up := slices.DeleteFunc(slices.Clone(round), func(o checker.Observation) bool { return o.Error != "" })
	if len(ledShards(up)) == 0 && len(leaders(up)) == 1 { // another node may have just started
		up = slices.DeleteFunc(up, func(other checker.Observation) bool { return other.Node != o.Node && other.Leader == "" })
	}
	if why := disagreement(up); !why.none() || !c.catchUp || o.Applied >= c.target {
		return why
	}
	return shortfall{fmt.Sprintf("%s has applied %d of %d", o.Node, o.Applied, c.target), []string{o.Node}}
}

// agreement returns a function that tells, after each round of responses, why the nodes do not all follow a leader yet,
// or have not all caught up.
func (l *loop) agreement(catchUp bool) func() shortfall {
	switch {
	case l.options.MaxReign > 0:
		c := rollCall{roles: l.traits.Leader, catchUp: catchUp, target: l.monitor.committed, present: map[string]bool{}}
		if l.traits.AdminAPI() { // its revisions are indexes
			c.target = max(c.target, l.successes.revision)
		}
		return func() shortfall { return c.take(l.round.Nodes) }
	case catchUp:
		return func() shortfall { return l.lacks(divergence) }
	}
	return func() shortfall { return l.lacks(disagreement) }
}
