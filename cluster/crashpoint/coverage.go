package crashpoint

import (
	"maps"
	"slices"
	"sync"
)

// Coverage counts how often each class of crash points of one system was seen and hit, and chooses the next attempt
// from that. The zero Coverage is empty and has no file. It is safe for concurrent use.
type Coverage struct {
	path, build string

	mu      sync.Mutex
	total   record // including earlier runs and builds
	unsaved record
	avoided []string // points; see Avoid
	run     struct { // since it was opened
		triggers map[Trigger]int
		hits     map[string]int // has each class that was seen, by its name at the time
		dropped  int
	}
}

// add adds a change to the coverage, and makes the current build the latest. c.mu must not be held.
func (c *Coverage) add(more record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addLocked(more)
}

func (c *Coverage) addLocked(more record) {
	more.Builds = append(more.Builds, build{ID: c.build})
	c.run.dropped += c.total.add(more)
	if c.path != "" {
		c.unsaved.add(more)
	}
}

// count adds what has happened in this run.
func (c *Coverage) count(more record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, p := range more.Classes {
		if p.hits() > 0 {
			p.LastHit = sum(c.total.Triggers)
		}
		if p.Misses == 0 {
			p.Builds = map[string]int{c.build: p.hits()}
			addCounts(&c.run.hits, map[string]int{name: p.hits()})
		}
		more.Classes[name] = p
	}
	more.Builds = []build{{c.build, more.Triggers}}
	addCounts(&c.run.triggers, more.Triggers)
	c.addLocked(more)
	if len(c.run.hits) > 2*MaxClasses {
		c.run.hits = c.hitsOfRun()
	}
}

// hitsOfRun returns the number of hits in this run for each class that it has seen and that was not dropped.
func (c *Coverage) hitsOfRun() map[string]int {
	hits := map[string]int{}
	for name, n := range c.run.hits {
		hits[classOf(name, c.total.Classes)] += n
	}
	maps.DeleteFunc(hits, func(class string, _ int) bool { return !c.total.Classes[class].reachedBy(c.build) })
	return hits
}

// uses returns how often a trigger has been used on this build.
func (c *Coverage) uses(t Trigger) int {
	if i := slices.IndexFunc(c.total.Builds, func(b build) bool { return b.ID == c.build }); i >= 0 {
		return c.total.Builds[i].Triggers[t]
	}
	return 0
}

// Saw counts the points that a node reached while a trigger was active.
func (c *Coverage) Saw(t Trigger, seen map[string]int) { c.Collect(t, Report{Seen: seen}) }

// Collect counts all that a node reports about the time during which a trigger was active, except for its hit.
func (c *Coverage) Collect(t Trigger, r Report) {
	more := record{Classes: map[string]classCounts{}, Directories: r.Directories}
	for name, n := range r.Seen {
		more.Classes[name] = classCounts{Seen: map[Trigger]int{t: n}}
	}
	c.count(more)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.run.dropped += r.Dropped
}

// Record counts an attempt. hit is nil if it reached no armed point.
func (c *Coverage) Record(a Attempt, hit *Hit) {
	more := record{Triggers: map[Trigger]int{a.Trigger: 1}, Classes: map[string]classCounts{}}
	if hit != nil {
		c.RecordHit(hit)
	} else {
		for _, class := range a.Expected {
			more.Classes[class] = classCounts{Misses: 1}
		}
	}
	c.count(more)
}

// RecordHit counts a hit without counting an attempt.
func (c *Coverage) RecordHit(hit *Hit) {
	c.count(record{Classes: map[string]classCounts{hit.Point: {Hits: map[Mode]int{hit.Mode: 1}}}})
}

// ClassOf returns the name under which a point is counted and armed.
func (c *Coverage) ClassOf(point string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return classOf(point, c.total.Classes)
}

// A Summary lists the classes of crash points that the current build has reached, by their coverage. Each list is
// sorted.
type Summary struct {
	Seen     []string // in this run or an earlier one
	NeverHit []string // of those; a hit of another build does not count
	SeenNow  []string // in this run
	HitNow   []string // in this run
	FirstHit []string // in this run and in no other of this build
	// HitInOtherBuilds has the classes in NeverHit that another build has hit.
	HitInOtherBuilds []string
	// Imaged has the classes in Seen of which a crash image was checked, and PartlyImaged those of which images were
	// only partly checked.
	Imaged, PartlyImaged []string
	// Discarded has the classes that need no hit, because they are inside a directory that a recovery deletes without
	// reading it. They are in no other list.
	Discarded []string
	// Dropped is how often this run could not count a point because of MaxClasses.
	Dropped int
}

// Summary returns the current coverage.
func (c *Coverage) Summary() (s Summary) {
	c.mu.Lock()
	defer c.mu.Unlock()
	run := c.hitsOfRun()
	for _, class := range c.total.names() {
		p := c.total.Classes[class]
		hits, seen := p.Builds[c.build]
		hitsNow, seenNow := run[class]
		addIf := func(list *[]string, condition bool) {
			if seen && condition {
				*list = append(*list, class)
			}
		}
		if c.total.isDiscarded(class) {
			addIf(&s.Discarded, true)
			continue
		}
		addIf(&s.Seen, true)
		addIf(&s.NeverHit, hits == 0)
		addIf(&s.SeenNow, seenNow)
		addIf(&s.HitNow, hitsNow > 0)
		addIf(&s.FirstHit, hitsNow > 0 && hitsNow == hits)
		addIf(&s.HitInOtherBuilds, hits == 0 && p.hits() > 0)
		addIf(&s.Imaged, p.Images[c.build] > 0)
		addIf(&s.PartlyImaged, p.Images[c.build] == 0 && p.PartlyChecked[c.build] > 0)
	}
	s.Dropped = c.run.dropped
	return s
}
