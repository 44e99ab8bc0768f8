package nemesis

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// A stage is one step of the steering: an action, and then a wait. Either may be missing.
type stage struct {
	do    func(ctx context.Context) error
	until func(ctx context.Context, w Watch) bool // if nil, the wait takes all of limit
	limit time.Duration
	// writes means that the stage ends sooner if clients write more.
	writes bool
}

// steering is the actor that causes one [Condition] after another, and keeps each from ending. At the peak, it records
// which of them it can observe. It then ends them in a random order. It never sleeps between its actions.
type steering struct {
	*round
	set ConditionSet
	choices
	conditionStates

	stages  []stage // the current one first
	acted   bool    // the action of the current stage is done
	waiting bool    // its wait has begun
	began   Watch   // as of then
	record  Combination
}

func newSteering(r *round, choices choices) *steering {
	c, on := &steering{round: r, set: r.options.set, choices: choices}, r.scene.Cluster
	if c.set.Conditions == nil {
		possible := possibleConditions(on)
		triples := Subsets(possible, min(3, len(possible)), 3)
		c.set.Conditions = triples[c.triple%len(triples)]
	}
	c.record.Requested = c.set.String()
	c.set.Conditions = slices.DeleteFunc(slices.Clone(c.set.Conditions), func(condition Condition) bool {
		return condition.possible(on) != nil
	})
	c.plan()
	return c
}

// advance goes through the stages until one has to wait.
func (c *steering) advance(ctx context.Context) error {
	for ; len(c.stages) > 0; c.stages, c.acted, c.waiting = c.stages[min(1, len(c.stages)):], false, false {
		s := c.stages[0]
		if !c.acted && s.do != nil {
			c.acted = true
			if err := s.do(ctx); err != nil {
				c.stages = nil
				return err
			}
			if s.limit > 0 && len(c.stages) > 0 {
				return nil // the wait begins with the next Watch, which is later than the action
			}
		}
		w := c.watcher.Watch()
		if !c.waiting {
			c.waiting, c.began = true, w
		}
		if (s.until == nil || !s.until(ctx, w)) && w.Now-c.began.Now < s.limit {
			return nil
		}
	}
	return nil
}

// needsWrites reports whether one of the remaining stages waits for writes.
func (c *steering) needsWrites() bool {
	return slices.ContainsFunc(c.stages, func(s stage) bool { return s.writes })
}

// end skips the remaining stages.
func (c *steering) end() {
	c.stages = nil
	if c.stopMaintenance(); c.leaveVictim != nil {
		c.leaveVictim()
	}
}

// result returns the record of the conditions.
func (c *steering) result(unrestored bool) *Combination {
	record := c.record
	if record.Unrestored = unrestored; c.calls != nil {
		record.Observed = observe(slices.Clip(record.Observed), InMaintenance, c.maintainedAtPeak())
	}
	return &record
}

// observe adds a condition unless there is no evidence for it.
func observe(all []ObservedCondition, c Condition, evidence string) []ObservedCondition {
	if evidence == "" {
		return all
	}
	return append(all, ObservedCondition{c, evidence})
}

// untested returns the value of Outcome.Untested. A set that the user has named needs all of its conditions.
func (c *Combination) untested(named bool) string {
	needed := len(c.Set().Conditions)
	if !named {
		needed = min(needed, 2)
	}
	switch {
	case c.Peak == 0:
		return "ended before all of its conditions held"
	case len(c.Observed) >= needed:
		return ""
	case len(c.Observed) == 0:
		return fmt.Sprintf("asked for %s, but observed none of them", c.Requested)
	}
	return fmt.Sprintf("asked for %s, but observed only %s", c.Requested, ConditionSet{c.Reached(), c.Set().Operation})
}
