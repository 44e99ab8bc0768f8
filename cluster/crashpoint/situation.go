package crashpoint

import (
	"cmp"
	"math"
	"slices"
)

// A Situation is the latest event at a node. The same call can leave another state behind in each situation, so a hit
// in one says little about the others.
type Situation string

// The situations.
const (
	Serving     Situation = "serving"     // only the workload runs
	Restarted   Situation = "restarted"   // the node was killed, and starts again
	Recovering  Situation = "recovering"  // it starts again after a hit
	Reconnected Situation = "reconnected" // it returns after it has missed writes
	Deposed     Situation = "deposed"     // it was the leader, and meets its successor
	Electing    Situation = "electing"    // an election begins
	Maintaining Situation = "maintaining" // a maintenance operation begins
)

// situationCounts are the counts of one class in one situation.
type situationCounts struct {
	Seen int          `json:"seen,omitempty"`
	Hits map[Mode]int `json:"hits,omitempty"`
}

func addSituations(to *map[Situation]situationCounts, more map[Situation]situationCounts) {
	for situation, counts := range more {
		if *to == nil {
			*to = map[Situation]situationCounts{}
		}
		total := (*to)[situation]
		total.Seen += counts.Seen
		addCounts(&total.Hits, counts.Hits)
		(*to)[situation] = total
	}
}

// CollectIn counts the calls and the hit that a node reports for a situation. The hit does not count for
// [Coverage.Choose], which tries the variants of each class in a fixed order.
func (c *Coverage) CollectIn(s Situation, r Report) {
	c.Collect(Load, r)
	more := record{Classes: map[string]classCounts{}}
	add := func(point string, counts situationCounts) {
		more.Classes[point] = more.Classes[point].plus(classCounts{Situations: map[Situation]situationCounts{s: counts}})
	}
	for point, n := range r.Seen {
		if OpOf(point) != Log {
			add(point, situationCounts{Seen: n})
		}
	}
	if r.Hit != nil {
		add(r.Hit.Point, situationCounts{Hits: map[Mode]int{r.Hit.Mode: 1}})
	}
	c.count(more)
}

const (
	// rareClasses is how many classes RareIn arms. With more, the first step of a procedure would hide the later ones.
	rareClasses = 3
	// unseenWeight is the relative weight of a class that has occurred only in other situations.
	unseenWeight = 0.1
)

// RareIn returns a plan that arms a few random classes of calls. It prefers those that are rare in a situation, and
// that were seldom hit in it. Each gets the one of the modes in which it was hit least often.
func (c *Coverage) RareIn(s Situation, modes []Mode, rng Rand) Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	classes := slices.DeleteFunc(c.candidates(), func(class string) bool {
		return OpOf(class) == Log || c.total.isDiscarded(class)
	})
	ranks := map[string]float64{}
	for _, class := range classes {
		p := c.total.Classes[class]
		weight := 1 / math.Sqrt(float64(1+p.seen())) / float64(1+sum(p.Situations[s].Hits))
		if p.Situations[s].Seen == 0 {
			weight *= unseenWeight
		}
		// Sorting by exponential variates gives a weighted sample without replacement.
		ranks[class] = -math.Log(float64(1+rng.IntN(1<<20))/(1<<20)) / weight
	}
	slices.SortStableFunc(classes, func(a, b string) int { return cmp.Compare(ranks[a], ranks[b]) })
	plan, modes := Plan{Points: map[string]Mode{}}, slices.Clone(modes)
	for _, class := range classes[:min(max(rareClasses, len(classes)/8), len(classes))] {
		rng.Shuffle(len(modes), func(i, j int) { modes[i], modes[j] = modes[j], modes[i] })
		hits := c.total.Classes[class].Situations[s].Hits
		plan.Points[class] = slices.MinFunc(modes, func(a, b Mode) int { return cmp.Compare(hits[a], hits[b]) })
	}
	return plan
}

// frequentShare is the share of all calls from which a class is frequent.
const frequentShare = 0.05

// NextUncommonCall is like [Coverage.NextCall], but ignores the frequent classes, such as appends to the log. Unlike
// [Coverage.RareIn], it also arms calls that were never seen.
func (c *Coverage) NextUncommonCall(skip int, mode Mode) Plan {
	plan := c.NextCall(skip, mode)
	c.mu.Lock()
	defer c.mu.Unlock()
	total := 0
	for _, counts := range c.total.Classes {
		total += counts.seen()
	}
	for class, counts := range c.total.Classes {
		if float64(counts.seen()) > frequentShare*float64(total) {
			plan.Except[class] = true
		}
	}
	return plan
}

// NextCall returns a plan that lets some calls pass, and arms the one after them, unless that is to be avoided.
func (c *Coverage) NextCall(skip int, mode Mode) Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	plan := Plan{Any: mode, Skip: skip, Except: map[string]bool{}}
	for _, class := range c.avoidedClasses() {
		plan.Except[class] = true
	}
	return plan
}
