package crashpoint

import "slices"

// A sweep is an attempt that arms every point that was never hit, on every node, and ends at whichever comes first. It
// rarely misses, and it catches points that occur only by chance. But it takes frequent points before rare ones, so a
// search begins with aimed attempts, and only then adds sweeps.

// untried returns the classes that a sweep arms, in order: those that were never hit, and the urgent ones. Once a
// trigger is unlikely to reach any of those, aimed attempts go on to the classes that earlier builds have hit.
func (c *Coverage) untried() []string {
	return slices.DeleteFunc(c.candidates(), func(class string) bool { return c.value(class) <= repeatValue })
}

// yield estimates how many untried classes one use of a trigger reaches, counting each at most once. A trigger that has
// hardly been used is expected to reach a class that was never seen.
func (c *Coverage) yield(t Trigger, untried []string) (classes float64) {
	if c.uses(t) < familiarAfter {
		classes = 1
	}
	for _, class := range untried {
		classes += min(c.rate(class, t), 1) / float64(1+c.total.Classes[class].Misses)
	}
	return classes
}

func (c *Coverage) sweeping() bool { return sum(c.total.Triggers) >= sweepAfter }

// sweepTrigger draws one of the triggers by its yield. It returns "" if the next attempt should not be a sweep.
func (c *Coverage) sweepTrigger(triggers []Trigger, rng Rand) Trigger {
	if !c.sweeping() || rng.IntN(aimOneIn) == 0 {
		return ""
	}
	var lots []Trigger
	untried := c.untried()
	for _, t := range triggers {
		lots = append(lots, slices.Repeat([]Trigger{t}, int(min(c.yield(t, untried), maxYield)/leastYield))...)
	}
	if len(lots) == 0 {
		return ""
	}
	return lots[rng.IntN(len(lots))]
}

// sweep returns a sweep with a trigger. It also arms points that were never seen.
func (c *Coverage) sweep(t Trigger) Attempt {
	a := c.newAttempt(t)
	a.Everywhere, a.Plan.NewLines = true, true
	for _, class := range c.untried() {
		a.Plan.Points[class] = c.next(class).Mode
		if c.rate(class, t) >= reliableRate {
			a.Expected = append(a.Expected, class)
		}
	}
	return a
}

// ChooseSweep returns an attempt that arms every point that was never hit. It is for a node that has to be restarted in
// any case. ok is false early in a search, when aimed attempts are a better use of the time.
func (c *Coverage) ChooseSweep(t Trigger) (a Attempt, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sweep(t), c.sweeping()
}
