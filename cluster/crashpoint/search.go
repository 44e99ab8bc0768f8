package crashpoint

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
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
	return c.next(classOf(point, c.total.Classes))
}

func (c *Coverage) next(class string) Variant {
	all := variants(OpOf(class))
	return all[c.total.Classes[class].hits()%len(all)]
}

// value estimates how likely a hit of a class is to find a bug. From the highest value to the lowest: classes that are
// new in this build, renames, other calls and log lines, each with the rarest first; then classes that only earlier
// builds have hit, the longest ago first; then those that this build has hit least often.
func (c *Coverage) value(class string) float64 {
	p, attempts := c.total.Classes[class], sum(c.total.Triggers)
	value, tried := 1.0, p.hits() > 0
	switch OpOf(class) {
	case Rename:
		value, tried = renameValue/float64(1+p.hits()), p.hits() >= renameVariants
	case Log:
		value = logValue
	}
	switch hits := p.Builds[c.build]; {
	case c.total.isDiscarded(class):
		return repeatValue / float64(2+hits)
	case tried && hits > 0:
		return repeatValue / float64(1+hits)
	case tried:
		return repeatValue / (1 + float64(min(p.LastHit, attempts))/float64(1+attempts))
	case c.isNew(class):
		value *= newFactor
	}
	doublings := bits.Len(uint(p.seen() * sweepAfter / (sweepAfter + attempts))) // so that it does not grow with time
	return value * math.Pow(commonFactor, float64(min(doublings, maxDoublings)))
}

// isNew reports whether there were earlier builds, and only this one has reached a class.
func (c *Coverage) isNew(class string) bool {
	builds := c.total.Classes[class].Builds
	_, seen := builds[c.build]
	return seen && len(builds) == 1 && len(c.total.Builds) > 1
}

// chance estimates how likely one use of a trigger is to reach a class. It is 1 if that is expected.
func (c *Coverage) chance(class string, t Trigger) float64 {
	return min(c.rate(class, t)/reliableRate, 1) * math.Pow(missFactor, float64(c.total.Classes[class].Misses))
}

// rate estimates how often one use of a trigger reaches a class.
func (c *Coverage) rate(class string, t Trigger) float64 {
	uses := c.total.Triggers[t]
	switch t {
	case Load: // it is also credited with all that happens between attempts, including other faults
		uses = sum(c.total.Triggers)
	case Serve: // it is also credited with the other nodes' calls while one recovers
		uses += c.total.Triggers[Lag] + c.total.Triggers[Restart]
	}
	return float64(c.total.Classes[class].Seen[t]) / float64(1+uses)
}

// byDuration lists the triggers by the time that they take.
var byDuration = []Trigger{Load, Restart, Stop, Election, Lag, Serve, FirstStart}

// bestTrigger returns the trigger with the highest score, and the quickest of several.
func bestTrigger(triggers []Trigger, score func(Trigger) float64) Trigger {
	return slices.MaxFunc(triggers, func(a, b Trigger) int {
		return cmp.Or(cmp.Compare(score(a), score(b)), slices.Index(byDuration, b)-slices.Index(byDuration, a))
	})
}

// An Attempt is the search's choice for one hit.
type Attempt struct {
	Trigger  Trigger
	Plan     Plan
	Expected []string // the armed classes that the trigger should reach
	// Long makes the lag of the triggers Lag and Serve several times as long, for programs that seldom compact their log.
	Long bool
	// Everywhere arms all nodes, and not only the one that the trigger is for.
	Everywhere bool
}

// newAttempt returns an attempt that arms only the calls that were never seen.
func (c *Coverage) newAttempt(t Trigger) Attempt {
	known := append(c.candidates(), c.avoidedClasses()...) // only another cluster may have seen the latter
	return Attempt{Trigger: t, Plan: Plan{Points: map[string]Mode{}, New: true, Known: known}}
}

// Choose returns the next attempt, using one of the triggers.
//
// The score of a class under a trigger is the value of hitting it times the chance that the trigger reaches it. Choose
// takes the trigger with the best score. The first that this build has not used gets 1 more, for the unknown calls that
// it may reach. If no score reaches 1, nothing is urgent, and the attempt may be a sweep or use a random trigger.
func (c *Coverage) Choose(triggers []Trigger, rng Rand) Attempt {
	c.mu.Lock()
	defer c.mu.Unlock()
	values, scores := map[string]float64{}, map[Trigger]float64{}
	for _, class := range c.candidates() {
		values[class] = c.value(class)
	}
	for _, t := range triggers {
		for class, value := range values {
			scores[t] = max(scores[t], value*c.chance(class, t))
		}
	}
	if unused := slices.IndexFunc(triggers, func(t Trigger) bool { return c.uses(t) == 0 }); unused >= 0 {
		scores[triggers[unused]]++
	}
	t := bestTrigger(triggers, func(t Trigger) float64 { return scores[t] })
	if scores[t] < 1 {
		if sweep := c.sweepTrigger(triggers, rng); sweep != "" {
			a := c.sweep(sweep)
			a.Long = (sweep == Lag || sweep == Serve) && rng.IntN(2) == 0
			return a
		}
		if rng.IntN(exploreOneIn) == 0 {
			t = triggers[rng.IntN(len(triggers))]
		}
	}
	return c.aim(t, values, rng)
}

// aim returns an attempt that arms only a few of the classes that a trigger reaches. The node stops at the first one,
// so arming them all would let common classes delay rare ones. It would also take each sequence from its start, while a
// bug usually spans several consecutive points and is found sooner by sampling.
func (c *Coverage) aim(t Trigger, values map[string]float64, rng Rand) Attempt {
	a, classes, scores := c.newAttempt(t), c.candidates(), map[string]float64{}
	for _, class := range classes {
		scores[class] = values[class] * c.chance(class, t)
	}
	rng.Shuffle(len(classes), func(i, j int) { classes[i], classes[j] = classes[j], classes[i] })
	slices.SortStableFunc(classes, func(a, b string) int {
		return cmp.Or(cmp.Compare(scores[b], scores[a]), cmp.Compare(values[b], values[a]))
	})
	for i, class := range classes {
		best := classes[0]
		expected := i < maxExpected && scores[class] > 0 && scores[class] >= nearlyBest*scores[best]
		if expected {
			a.Expected = append(a.Expected, class)
		}
		// A class that is unlikely to occur costs nothing, so it is armed if it is worth as much as the best.
		if expected || c.chance(class, t) < 1 && values[class] >= nearlyBest*values[best] {
			a.Plan.Points[class] = c.next(class).Mode
		}
	}
	return a
}

// ChooseUrgent returns an attempt that arms only the classes whose value is above 1: renames, and those that are new in
// this build. It is for a node that is otherwise left to recover, and that may pass such a point for the only time in
// minutes, as when it installs a snapshot. The plan has no points if there are none.
func (c *Coverage) ChooseUrgent(t Trigger) Attempt {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := Attempt{Trigger: t, Plan: Plan{Points: map[string]Mode{}}}
	for _, class := range c.candidates() {
		if c.value(class) > 1 {
			a.Plan.Points[class] = c.next(class).Mode
		}
	}
	return a
}

// TriggerFor returns the trigger most likely to reach a point that matches the pattern, or "" if none has.
func (c *Coverage) TriggerFor(pattern string, triggers []Trigger) Trigger {
	c.mu.Lock()
	defer c.mu.Unlock()
	expression, rates := compile(pattern), map[Trigger]float64{}
	for _, class := range c.total.names() {
		if OpOf(class) == OpOf(pattern) && expression.MatchString(operand(class)) {
			for _, t := range triggers {
				rates[t] += c.rate(class, t)
			}
		}
	}
	if !slices.ContainsFunc(triggers, func(t Trigger) bool { return rates[t] > 0 }) {
		return ""
	}
	return bestTrigger(triggers, func(t Trigger) float64 { return min(rates[t], sureRate) })
}

// LeastUsed returns the first of the triggers that were used least often in this run.
func (c *Coverage) LeastUsed(triggers []Trigger) Trigger {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.MinFunc(triggers, func(a, b Trigger) int { return cmp.Compare(c.run.triggers[a], c.run.triggers[b]) })
}
