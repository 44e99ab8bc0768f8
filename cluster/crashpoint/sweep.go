package crashpoint

import (
	"maps"
	"slices"
)

// A sweep is an attempt that arms every point that was never hit, on every node, and ends at whichever comes first. It
// rarely misses, and it catches points that occur only by chance. But it takes frequent points before rare ones, so a
// search begins with aimed attempts, and only then adds sweeps.

const (
	// sweepAfter is the number of attempts that precede the first sweep. A run of one minute makes fewer.
	sweepAfter = 24
	// aimOneIn is how often an attempt is still aimed while sweeps are worthwhile. Only those repeat a point in new ways.
	aimOneIn = 4
	// leastYield is the number of untried points that a trigger must be expected to reach for a sweep to be worthwhile.
	leastYield = 0.1
)

// yield estimates how many points that were never hit one use of a trigger reaches, counting each at most once. A
// trigger that has hardly been used is expected to reach a point that was never seen.
func (c *Coverage) yield(t Trigger) (points float64) {
	if c.total.Triggers[t] < familiarAfter {
		points = 1
	}
	for _, point := range slices.Sorted(maps.Keys(c.total.Points)) { // sorted, so that the rounding is reproducible
		if p := c.total.Points[point]; p.hits() == 0 {
			points += min(c.rate(point, t), 1) / float64(1+p.Misses)
		}
	}
	return points
}

func (c *Coverage) sweeping() bool { return sum(c.total.Triggers) >= sweepAfter }

// sweepTrigger draws one of the triggers by its yield. It returns "" if the next attempt should not be a sweep.
func (c *Coverage) sweepTrigger(triggers []Trigger, rng Rand) Trigger {
	if !c.sweeping() || rng.IntN(aimOneIn) == 0 {
		return ""
	}
	var lots []Trigger
	for _, t := range triggers {
		lots = append(lots, slices.Repeat([]Trigger{t}, int(min(c.yield(t), 4)/leastYield))...)
	}
	if len(lots) == 0 {
		return ""
	}
	return lots[rng.IntN(len(lots))]
}

// sweep returns a sweep with a trigger. It also arms the urgent renames, and points that were never seen.
func (c *Coverage) sweep(t Trigger) Attempt {
	a := Attempt{Trigger: t, Everywhere: true, Plan: Plan{Points: map[string]Mode{}, New: true, NewLines: true,
		Known: slices.Sorted(maps.Keys(c.total.Points))}}
	for _, point := range a.Plan.Known {
		untried := c.total.Points[point].hits() == 0
		if untried || c.urgent(point) {
			a.Plan.Points[point] = c.next(point).Mode
		}
		if untried && c.rate(point, t) >= reliableRate {
			a.Expected = append(a.Expected, point)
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
