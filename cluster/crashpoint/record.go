package crashpoint

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"coup/internal/results/migrate/coverage"
)

const (
	// MaxClasses is the number of classes that a Coverage keeps. It bounds the memory and the file of a program whose
	// names cannot be generalized.
	MaxClasses = 5000
	// maxBuilds is the number of builds that it remembers. A class that none of them has reached is forgotten.
	maxBuilds = 10
)

// A record holds the counts of all builds of one system. It is the content of a coverage file, or a change to that.
type record struct {
	Version  int                    `json:"version"`
	Builds   []build                `json:"builds,omitempty"` // the one that ran last comes last
	Triggers map[Trigger]int        `json:"triggers"`         // how often each was used
	Classes  map[string]classCounts `json:"points"`
	// Directories is as in Report.
	Directories map[string]bool `json:"directories,omitempty"`
	// Ungrouped means that Classes has single points, which are yet to be merged.
	Ungrouped bool `json:"ungrouped,omitempty"`
}

type build struct {
	ID       string          `json:"id"`
	Triggers map[Trigger]int `json:"triggers,omitempty"` // how often each was used on this build
}

type classCounts struct {
	Seen   map[Trigger]int `json:"seen,omitempty"`   // by the trigger that was active
	Hits   map[Mode]int    `json:"hits,omitempty"`   // by mode
	Misses int             `json:"misses,omitempty"` // attempts that expected it and reached no point
	// Builds has the number of hits for each build that has reached the class.
	Builds map[string]int `json:"builds,omitempty"`
	// LastHit is the number of attempts, on all builds, that preceded the last hit.
	LastHit int `json:"last_hit,omitempty"`
	// Images and PartlyChecked count, by build, the crash images of the class that were checked fully and partly.
	Images        map[string]int `json:"images,omitempty"`
	PartlyChecked map[string]int `json:"partly_checked,omitempty"`
	// Situations has the counts of rounds. Their hits are not in Hits.
	Situations map[Situation]situationCounts `json:"situations,omitempty"`
}

func (p classCounts) seen() int { return sum(p.Seen) }
func (p classCounts) hits() int { return sum(p.Hits) }

func (p classCounts) reachedBy(build string) bool {
	_, reached := p.Builds[build]
	return reached
}

// plus returns the sum of two counts. It may change the maps of p.
func (p classCounts) plus(more classCounts) classCounts {
	addCounts(&p.Seen, more.Seen)
	addCounts(&p.Hits, more.Hits)
	addCounts(&p.Builds, more.Builds)
	addCounts(&p.Images, more.Images)
	addCounts(&p.PartlyChecked, more.PartlyChecked)
	addSituations(&p.Situations, more.Situations)
	p.Misses, p.LastHit = p.Misses+more.Misses, max(p.LastHit, more.LastHit)
	return p
}

func sum[K comparable](counts map[K]int) (total int) {
	for _, n := range counts {
		total += n
	}
	return total
}

func addCounts[K comparable](to *map[K]int, more map[K]int) {
	for key, n := range more {
		if *to == nil {
			*to = map[K]int{}
		}
		(*to)[key] += n
	}
}

func (r *record) names() []string { return slices.Sorted(maps.Keys(r.Classes)) }

// add adds the counts of another record, whose builds are more recent. It returns the number of classes that it had to
// drop to stay within MaxClasses.
func (r *record) add(more record) (dropped int) {
	addCounts(&r.Triggers, more.Triggers)
	for _, b := range more.Builds {
		latest := build{ID: b.ID}
		if i := slices.IndexFunc(r.Builds, func(other build) bool { return other.ID == b.ID }); i >= 0 {
			latest = r.Builds[i]
			r.Builds = slices.Delete(r.Builds, i, i+1)
		}
		addCounts(&latest.Triggers, b.Triggers)
		r.Builds = append(r.Builds, latest)
	}
	for dir, read := range more.Directories {
		noteDirectory(&r.Directories, dir, read)
	}
	if r.Classes == nil {
		r.Classes = map[string]classCounts{}
	}
	before := len(r.Classes)
	for _, name := range more.names() {
		class := classOf(name, r.Classes)
		counts := r.Classes[class].plus(more.Classes[name])
		if stored := coverage.StoredNames(name); slices.Contains(stored[:], class) {
			delete(r.Classes, class)
			class = name
		}
		r.Classes[class] = counts
	}
	if len(r.Classes) > before {
		mergeClasses(r.Classes)
	}
	r.forgetOldBuilds()
	return r.dropSurplus()
}

func (r *record) forgetOldBuilds() {
	for ; len(r.Builds) > maxBuilds; r.Builds = r.Builds[1:] {
		maps.DeleteFunc(r.Classes, func(_ string, p classCounts) bool {
			delete(p.Builds, r.Builds[0].ID)
			delete(p.Images, r.Builds[0].ID)
			delete(p.PartlyChecked, r.Builds[0].ID)
			return len(p.Builds) == 0
		})
	}
}

// dropSurplus drops the classes beyond MaxClasses, and returns how many of them the latest build had reached. It keeps
// the classes of that build before those of others, those of a recovery before the rest, and then the most common,
// because a name that could not be generalized occurs only once.
func (r *record) dropSurplus() (dropped int) {
	if len(r.Classes) <= MaxClasses {
		return 0
	}
	names, latest := r.names(), r.Builds[len(r.Builds)-1].ID
	ranks := map[string][3]int{}
	for name, p := range r.Classes {
		rank := [3]int{0, min(p.Seen[Restart]+p.Seen[Lag], 1), p.seen() + p.hits()}
		if p.reachedBy(latest) {
			rank[0] = 1
		}
		ranks[name] = rank
	}
	slices.SortStableFunc(names, func(a, b string) int {
		x, y := ranks[a], ranks[b]
		return cmp.Or(y[0]-x[0], y[1]-x[1], y[2]-x[2])
	})
	for _, name := range names[MaxClasses:] {
		dropped += ranks[name][0]
		delete(r.Classes, name)
	}
	return dropped
}

// noteDirectory adds to a map like Report.Directories. A map that is full takes no further directories.
func noteDirectory(dirs *map[string]bool, dir string, read bool) {
	if *dirs == nil {
		*dirs = map[string]bool{}
	}
	if _, known := (*dirs)[dir]; known || len(*dirs) < MaxClasses {
		(*dirs)[dir] = (*dirs)[dir] || read
	}
}

// isDiscarded reports whether a class is a call inside a directory that a recovery deletes without reading it. A crash
// at any such call leaves the same state.
func (r *record) isDiscarded(class string) bool {
	from, to, moves := strings.Cut(operand(class), " to ")
	for dir := range parents(from) {
		if read, known := r.Directories[dir]; known && !read && (!moves || strings.HasPrefix(to, dir+"/")) {
			return OpOf(class) != Log
		}
	}
	return false
}

// parents yields the directories above a path.
func parents(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range len(path) {
			if path[i] == '/' && !yield(path[:i]) {
				return
			}
		}
	}
}
