package runner

import (
	"slices"

	"coup/checker/record"
	"coup/internal/catchup"
)

// A shortfall says why the nodes have not reached a goal. Its zero value means that they have.
type shortfall struct {
	text  string
	nodes []string // those that the text names
}

func (s shortfall) none() bool { return s.text == "" }

// A rollCall waits until each node has followed a leader, and has caught up with it if that is required.
type rollCall struct {
	roles   bool // the nodes report their leader
	catchUp bool // each must also reach target
	// together requires all nodes to follow one leader in the same round. Without it, they may do so at different times:
	// while leaders exit as planned, a slow cluster may never have all its nodes up at once.
	together bool
	target   catchup.Target // the highest index that was known to be committed when the first leader was seen
	led      bool           // a leader has been seen
	final    bool           // a leader has committed target
	present  map[string]bool
}

// take records a round of responses, and returns what is still missing.
func (c *rollCall) take(round []record.Observation) (missing shortfall) {
	if len(round) == 0 {
		return unresponsive(round)
	}
	if c.together {
		if why := disagreement(round); !why.none() {
			return why
		}
		clear(c.present)
	}
	c.aim(round)
	for _, o := range round {
		if why := c.lacks(o, round); why.none() {
			c.present[o.Node] = true
		} else if !c.present[o.Node] && missing.none() {
			missing = why
		}
	}
	return missing
}

// aim sets the target. If a follower was ahead of the leader, the target rises once more when the leader has overtaken
// it, since that follower may be stuck.
func (c *rollCall) aim(round []record.Observation) {
	if !c.led {
		for _, o := range round {
			c.target.Raise(o.Commit, o.Applied)
			c.led = c.led || o.Role == roleLeader
		}
	}
	for _, o := range round {
		if c.together && !c.final && o.Role == roleLeader && c.target.Reached(max(o.Commit, o.Applied)) {
			c.target.Raise(o.Commit, o.Applied)
			c.final = true
		}
	}
}

func (c *rollCall) lacks(o record.Observation, round []record.Observation) shortfall {
	if o.Error != "" || !c.roles {
		return unresponsive([]record.Observation{o})
	}
	up := slices.DeleteFunc(slices.Clone(round), func(o record.Observation) bool { return o.Error != "" })
	if len(ledShards(up)) == 0 && len(leaders(up)) == 1 { // another node may have just started
		up = slices.DeleteFunc(up, func(other record.Observation) bool { return other.Node != o.Node && other.Leader == "" })
	}
	if why := disagreement(up); !why.none() || !c.catchUp {
		return why
	}
	if lag := c.target.Lag(o.Node, o.Applied); lag != nil {
		return shortfall{lag.Error(), []string{o.Node}}
	}
	return shortfall{}
}

// agreement returns a function that tells, after each round of responses, why the nodes do not all follow a leader yet,
// or have not all caught up.
func (l *loop) agreement(catchUp bool) func() shortfall {
	c := rollCall{roles: l.traits.Leader, catchUp: catchUp, together: l.options.MaxReign == 0, present: map[string]bool{}}
	if c.together {
		return func() shortfall { return l.lacks(c.take) }
	}
	c.target = catchup.Target(l.monitor.committed)
	if l.traits.AdminAPI { // its revisions are indexes
		c.target.Raise(l.successes.revision, 0)
	}
	return func() shortfall { return c.take(l.round.Nodes) }
}
