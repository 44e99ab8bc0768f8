package crashpoint

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
)

// A Scope says which nodes a hit affects. The zero Scope is the node that reached the point.
type Scope string

// The scopes that include other nodes.
const (
	Majority Scope = "majority"
	All      Scope = "all"
)

// A Variant is one way to hit a crash point.
type Variant struct {
	Mode  Mode
	Scope Scope
}

// variants returns the ways in which the search hits a point, the most revealing first. Ways that leave the same disk
// as a neighboring point are omitted: losing all unsynced data after a write is the same as after the previous fsync.
func variants(op Op) []Variant {
	switch op {
	case Fsync:
		return []Variant{{After, ""}, {Torn, ""}, {Before, All}, {Later, ""}, {After, All}, {Fail, ""}}
	case Write:
		return []Variant{{Torn, ""}, {After, All}, {Process, ""}, {Later, ""}, {Fail, ""}}
	case SyncDir:
		return []Variant{{After, ""}, {Before, ""}, {Later, ""}, {After, All}, {Fail, ""}}
	case Log:
		return []Variant{{After, ""}, {Names, ""}, {After, All}}
	}
	return []Variant{{Names, ""}, {Later, ""}, {Process, ""}, {After, All}, {Fail, ""}}
}

// A Trigger is something that coup does to make a program reach crash points.
type Trigger string

// The triggers.
const (
	Lag        Trigger = "lag"         // restart a follower after it has fallen behind
	Restart    Trigger = "restart"     // kill a node and restart it at once
	Load       Trigger = "load"        // only the workload runs
	Election   Trigger = "election"    // partition the leader until another one is elected
	Stop       Trigger = "stop"        // stop a node gracefully
	FirstStart Trigger = "first-start" // start all nodes on empty disks
)

// Triggers returns all triggers.
func Triggers() []Trigger { return []Trigger{Lag, Restart, Load, Election, Stop, FirstStart} }

// Rand is a source of random numbers.
type Rand interface {
	IntN(n int) int
	Shuffle(n int, swap func(i, j int))
}

// Next returns the way in which a point is to be hit next.
func (c *Coverage) Next(point string) Variant {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.next(point)
}

func (c *Coverage) next(point string) Variant {
	all := variants(OpOf(point))
	return all[c.total.Points[point].hits()%len(all)]
}

// rank orders points: lower is hit sooner. Untried points come first. A point that was awaited in vain loses its place,
// or a point that occurred once by chance would take all the time. Log lines yield to calls, because most of them are
// about timeouts and connections.
func (c *Coverage) rank(point string) int {
	p := c.total.Points[point]
	rank := 4*p.hits() + 2*p.Misses
	if OpOf(point) == Log {
		rank++
	}
	return rank
}

// rarity is the order of magnitude of the number of times a point was seen.
func (c *Coverage) rarity(point string) int { return bits.Len(uint(c.total.Points[point].seen())) }

// ranked returns the points that one of the triggers has reached, the next to be hit first.
func (c *Coverage) ranked(triggers []Trigger, rng Rand) []string {
	points := slices.DeleteFunc(slices.Sorted(maps.Keys(c.total.Points)), func(point string) bool {
		return !slices.ContainsFunc(triggers, func(t Trigger) bool { return c.total.Points[point].Seen[t] > 0 })
	})
	rng.Shuffle(len(points), func(i, j int) { points[i], points[j] = points[j], points[i] })
	slices.SortStableFunc(points, func(a, b string) int {
		return cmp.Or(cmp.Compare(c.rank(a), c.rank(b)), cmp.Compare(c.rarity(a), c.rarity(b)))
	})
	return points
}

// An Attempt is the search's choice for one hit.
type Attempt struct {
	Trigger Trigger
	Plan    Plan
	Focus   string // the point for which the trigger was chosen; empty if the trigger is tried to discover points
}

// exploreOneIn is how rarely a trigger is chosen at random, because a program reaches new points as its data grows.
const exploreOneIn = 6

// Choose returns the next attempt, using one of the triggers.
//
// It arms the best point and all that are about as good. It does not arm every untried point, because the node stops
// at the first one it reaches, and frequent points would hide the rare ones behind them.
func (c *Coverage) Choose(triggers []Trigger, rng Rand) Attempt {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := Attempt{Plan: Plan{Points: map[string]Mode{}, New: true, Known: slices.Sorted(maps.Keys(c.total.Points)),
		Seed: uint64(rng.IntN(1 << 30))}}
	points := c.ranked(triggers, rng)
	if unused := slices.IndexFunc(triggers, func(t Trigger) bool { return c.total.Triggers[t] == 0 }); unused >= 0 {
		a.Trigger = triggers[unused]
	} else if len(points) == 0 || len(triggers) > 1 && rng.IntN(exploreOneIn) == 0 {
		a.Trigger = triggers[rng.IntN(len(triggers))]
	} else {
		a.Focus, a.Trigger = points[0], c.likeliest(triggers, points[:1])
	}
	points = slices.DeleteFunc(points, func(point string) bool { return c.total.Points[point].Seen[a.Trigger] == 0 })
	for i, point := range points {
		best, p := points[0], c.total.Points[point]
		// The best point may not come. A slightly worse one that is just as rare is unlikely to hide it.
		if i == 0 || c.rank(point) <= c.rank(best)+1 && c.rarity(point) <= c.rarity(best)+1 ||
			p.hits() == 0 && p.Misses > 0 && c.rarity(point) <= c.rarity(best) {
			a.Plan.Points[point] = c.next(point).Mode
		}
	}
	return a
}

// likeliest returns the trigger that has reached the points most often per use.
func (c *Coverage) likeliest(triggers []Trigger, points []string) Trigger {
	rate := func(t Trigger) (sum float64) {
		for _, point := range points {
			sum += float64(c.total.Points[point].Seen[t])
		}
		uses := c.total.Triggers[t]
		if t == Load { // it is also credited with all that happens between attempts, including other faults
			uses = 0
			for _, n := range c.total.Triggers {
				uses += 2 * n
			}
		}
		return sum / float64(1+uses)
	}
	return slices.MaxFunc(triggers, func(a, b Trigger) int { return cmp.Compare(rate(a), rate(b)) })
}

// TriggerFor returns the trigger most likely to reach a point that matches the pattern, or "" if none has.
func (c *Coverage) TriggerFor(pattern string, triggers []Trigger) Trigger {
	c.mu.Lock()
	defer c.mu.Unlock()
	expression := compile(pattern)
	points := slices.DeleteFunc(slices.Sorted(maps.Keys(c.total.Points)), func(point string) bool {
		return OpOf(point) != OpOf(pattern) || !expression.MatchString(operand(point)) ||
			!slices.ContainsFunc(triggers, func(t Trigger) bool { return c.total.Points[point].Seen[t] > 0 })
	})
	if len(points) == 0 {
		return ""
	}
	return c.likeliest(triggers, points)
}

// LeastUsed returns the first of the triggers that were used least often in this run.
func (c *Coverage) LeastUsed(triggers []Trigger) Trigger {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.MinFunc(triggers, func(a, b Trigger) int { return cmp.Compare(c.run.Triggers[a], c.run.Triggers[b]) })
}
