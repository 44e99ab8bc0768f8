package crashpoint

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"strings"
)

// A Scope specifies which nodes a hit affects. The zero Scope is the node that reached the point.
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
	case Rename: // the first variant finds a directory that is not synced, and the second a file that was not
		return []Variant{{Undone, ""}, {Names, ""}, {Later, ""}, {Process, ""}, {After, All}, {Fail, ""}}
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
	Serve      Trigger = "serve"       // like Lag, but arm the leader that brings the follower up to date
	FirstStart Trigger = "first-start" // start all nodes on empty disks
)

// Triggers returns all triggers.
func Triggers() []Trigger { return []Trigger{Lag, Restart, Load, Election, Stop, Serve, FirstStart} }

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

// rate estimates how often one use of a trigger reaches a point.
func (c *Coverage) rate(point string, t Trigger) float64 {
	uses := c.total.Triggers[t]
	switch t {
	case Load: // it is also credited with all that happens between attempts, including other faults
		uses = sum(c.total.Triggers)
	case Serve: // it is also credited with the other nodes' calls while one recovers
		uses += c.total.Triggers[Lag] + c.total.Triggers[Restart]
	}
	return float64(c.total.Points[point].Seen[t]) / float64(1+uses)
}

// likeliest returns the trigger that reaches the points most often, or the quickest one that is sure enough.
func (c *Coverage) likeliest(triggers []Trigger, points ...string) Trigger {
	total := func(t Trigger) (rate float64) {
		for _, point := range points {
			rate += c.rate(point, t)
		}
		return min(rate, sureRate)
	}
	return slices.MaxFunc(triggers, func(a, b Trigger) int {
		return cmp.Or(cmp.Compare(total(a), total(b)), slices.Index(quickest, b)-slices.Index(quickest, a))
	})
}

// quickest lists the triggers by the time that they take.
var quickest = []Trigger{Load, Restart, Stop, Election, Lag, Serve, FirstStart}

const (
	reliableRate = 0.25 // below this rate, an attempt for a point is probably wasted
	sureRate     = 0.8  // above this rate, a higher one does not matter
)

// A candidate is a point that some trigger has reached.
type candidate struct {
	point   string
	trigger Trigger // the likeliest
	rank    int     // lower is hit sooner
	rarity  int     // the order of magnitude of the times it was seen
	elusive bool    // no trigger reliably reaches it
}

// candidates returns the points that one of the triggers has reached, the next to be hit first.
//
// Untried points come first, and the rarest among them. A point loses its place if it was awaited in vain or occurs
// only by chance, or such points would take all the time. Log lines yield to calls, because many are about timeouts.
// Urgent renames precede all others.
func (c *Coverage) candidates(triggers []Trigger, rng Rand) (all []candidate) {
	for _, point := range slices.Sorted(maps.Keys(c.total.Points)) {
		p, t := c.total.Points[point], c.likeliest(triggers, point)
		if p.Seen[t] == 0 {
			continue
		}
		rank, byChance := 4*p.hits()+2*p.Misses, c.rate(point, t) < reliableRate
		if byChance {
			rank += 4
		}
		switch {
		case OpOf(point) == Log:
			rank++
		case c.urgent(point) && !byChance && p.Misses < urgentMisses:
			rank = -2
		}
		all = append(all, candidate{point, t, rank, bits.Len(uint(p.seen())), byChance || p.Misses > 0})
	}
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.rarity, b.rarity))
	})
	return all
}

// urgentMisses is how often an urgent point may be awaited in vain before it loses its precedence.
const urgentMisses = 2

// urgent reports whether a point is a rename that has not been hit in its first two variants. Programs commit a change
// of several files with a rename, so that is where a missing sync does the most harm.
func (c *Coverage) urgent(point string) bool {
	return OpOf(point) == Rename && c.total.Points[point].hits() < 2
}

// ChooseUrgent returns an attempt that arms only the urgent renames. It is for a node that is otherwise left to
// recover, and that may pass such a point for the only time in minutes, as when it installs a snapshot. The plan has no
// points if there are none.
func (c *Coverage) ChooseUrgent(t Trigger) Attempt {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := Attempt{Trigger: t, Plan: Plan{Points: map[string]Mode{}}}
	for point := range c.total.Points {
		if c.urgent(point) {
			a.Plan.Points[point] = c.next(point).Mode
		}
	}
	return a
}

// An Attempt is the search's choice for one hit.
type Attempt struct {
	Trigger  Trigger
	Plan     Plan
	Expected []string // the armed points that the trigger should reach
	// Long makes the lag of the triggers Lag and Serve several times as long, for programs that seldom compact their log.
	Long bool
	// Everywhere arms all nodes, and not only the one that the trigger is for.
	Everywhere bool
}

const (
	// exploreOneIn is how rarely a trigger is chosen at random, because a program reaches new points as its data grows.
	exploreOneIn = 8
	// maxExpected is how many of the best points are armed together, in case the very best one does not come.
	maxExpected = 4
	// familiarAfter is how often a trigger must be used before the points that it has reached are all that it reaches.
	familiarAfter = 4
	// rareRatio is how many times less often than the most frequent call a call must occur to be rare.
	rareRatio = 8
	// firstLoads is how many attempts go to Load before other triggers are explored, if the workload alone causes rare
	// calls. Those are typically snapshots and compactions, and Load reaches them in a fraction of the time.
	firstLoads = 2
	// recurringCalls is how many such calls are armed together.
	recurringCalls = 4
)

// Choose returns the next attempt, using one of the triggers.
//
// An aimed attempt arms only a few points that are sure to come, because the node stops at the first one it reaches.
// Arming every untried point lets frequent ones delay rare ones. It also takes each sequence from its start, while a
// bug usually spans several consecutive points and is found sooner by sampling. Such sweeps therefore begin later.
func (c *Coverage) Choose(triggers []Trigger, rng Rand) Attempt {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := Attempt{Plan: Plan{Points: map[string]Mode{}, New: true, Known: slices.Sorted(maps.Keys(c.total.Points))}}
	all := c.candidates(triggers, rng)
	unused := slices.IndexFunc(triggers, func(t Trigger) bool { return c.total.Triggers[t] == 0 })
	switch sweep := c.sweepTrigger(triggers, rng); {
	case slices.Contains(triggers, Load) && c.total.Triggers[Load] < firstLoads && c.hasRareCalls(Load):
		a.Trigger = Load
	case unused >= 0:
		a.Trigger = triggers[unused]
	case sweep != "" && len(all) > 0 && all[0].rank >= 0: // urgent renames come first
		a = c.sweep(sweep)
		a.Long = (sweep == Lag || sweep == Serve) && rng.IntN(2) == 0
		return a
	case len(all) == 0 || rng.IntN(exploreOneIn) == 0:
		a.Trigger = triggers[rng.IntN(len(triggers))]
	default:
		a.Trigger = all[0].trigger
	}
	own := c.candidates([]Trigger{a.Trigger}, rng)
	switch {
	case c.total.Triggers[a.Trigger] >= familiarAfter, a.Trigger != Load && len(own) > 0 && own[0].rank < 0:
	case a.Trigger == Load && c.hasRareCalls(Load):
		c.armRecurringCalls(a.Plan.Points, rng)
		return a
	default:
		c.armRareCalls(a.Plan.Points, rng)
	}
	if len(own) == 0 {
		return a
	}
	best := own[0]
	for _, o := range own[:min(len(own), maxExpected)] {
		if o.rank <= best.rank+1 && o.rarity <= best.rarity+1 {
			a.Expected, a.Plan.Points[o.point] = append(a.Expected, o.point), c.next(o.point).Mode
		}
	}
	// Elusive points are taken whenever they come, unless they are ahead. Log lines wait until no call is untried. If the
	// attempt is for an urgent point, they all wait, because they might stop the node on its way there.
	for _, o := range all {
		ahead := c.total.Points[o.point].hits() > c.total.Points[best.point].hits()
		if o.elusive && (c.urgent(o.point) || best.rank >= 0 && !ahead && (OpOf(o.point) != Log || best.rank > 0)) {
			a.Plan.Points[o.point] = c.next(o.point).Mode
		}
	}
	return a
}

// armRareCalls arms a random half of the rare calls that were never hit, whichever trigger they were seen under. A
// program often takes the same steps for different reasons, as when it saves its own snapshot or the leader's.
func (c *Coverage) armRareCalls(armed map[string]Mode, rng Rand) {
	for _, point := range c.rareCalls() {
		if rng.IntN(2) == 0 {
			armed[point] = c.next(point).Mode
		}
	}
}

// armRecurringCalls arms a few rare calls that were never hit, drawn by how often they were seen under Load. That
// trigger is also credited with what other faults caused, which the workload alone will not repeat. Calls on a file
// without any hit come first, because neighboring calls on one file often leave the same state.
func (c *Coverage) armRecurringCalls(armed map[string]Mode, rng Rand) {
	hitFiles := map[string]bool{}
	for point, p := range c.total.Points {
		hitFiles[fileOf(point)] = hitFiles[fileOf(point)] || p.hits() > 0
	}
	rare := slices.DeleteFunc(c.rareCalls(), func(point string) bool { return c.total.Points[point].Seen[Load] == 0 })
	onHitFile := func(point string) bool { return hitFiles[fileOf(point)] }
	if others := slices.DeleteFunc(slices.Clone(rare), onHitFile); len(others) > 0 {
		rare = others
	}
	total := 0
	for _, point := range rare {
		total += c.total.Points[point].Seen[Load]
	}
	for range min(total, recurringCalls) {
		draw := rng.IntN(total)
		for _, point := range rare {
			if draw -= c.total.Points[point].Seen[Load]; draw < 0 {
				armed[point] = c.next(point).Mode
				break
			}
		}
	}
}

// fileOf returns the pattern of the first file in a call's point.
func fileOf(point string) string {
	file, _, _ := strings.Cut(operand(point), " ")
	return file
}

// hasRareCalls reports whether a trigger has reached a rare call that was never hit.
func (c *Coverage) hasRareCalls(t Trigger) bool {
	return slices.ContainsFunc(c.rareCalls(), func(point string) bool { return c.total.Points[point].Seen[t] > 0 })
}

// rareCalls returns the rare calls that were never hit, in order.
func (c *Coverage) rareCalls() []string {
	most := 0
	for _, p := range c.total.Points {
		most = max(most, p.seen())
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.total.Points)), func(point string) bool {
		p := c.total.Points[point]
		return p.hits() > 0 || OpOf(point) == Log || p.seen()*rareRatio > most
	})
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
	return c.likeliest(triggers, points...)
}

// LeastUsed returns the first of the triggers that were used least often in this run.
func (c *Coverage) LeastUsed(triggers []Trigger) Trigger {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.MinFunc(triggers, func(a, b Trigger) int { return cmp.Compare(c.run.Triggers[a], c.run.Triggers[b]) })
}
