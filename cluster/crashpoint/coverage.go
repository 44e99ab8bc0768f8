package crashpoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// coverageVersion is the version of the coverage file's format, including the way points are named.
const coverageVersion = 1

// counts is the content of a coverage file.
type counts struct {
	Version  int                    `json:"version"`
	Triggers map[Trigger]int        `json:"triggers"` // how often each was used
	Points   map[string]pointCounts `json:"points"`
}

type pointCounts struct {
	Seen   map[Trigger]int `json:"seen,omitempty"`   // by the trigger that was active
	Hits   map[Mode]int    `json:"hits,omitempty"`   // by mode
	Misses int             `json:"misses,omitempty"` // attempts that expected it and reached no point
}

func (p pointCounts) seen() int { return sum(p.Seen) }
func (p pointCounts) hits() int { return sum(p.Hits) }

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

func (c *counts) add(more counts) {
	addCounts(&c.Triggers, more.Triggers)
	if c.Points == nil {
		c.Points = map[string]pointCounts{}
	}
	for name, m := range more.Points {
		p, known := c.Points[name]
		if old := strings.ToLower(name); !known && old != name {
			p, known = c.Points[old] // earlier releases stored file names in lower case
			delete(c.Points, old)
		}
		if !known && len(c.Points) >= maxPoints {
			continue
		}
		addCounts(&p.Seen, m.Seen)
		addCounts(&p.Hits, m.Hits)
		p.Misses += m.Misses
		c.Points[name] = p
	}
}

// Coverage counts how often each crash point of one program was seen and hit, and chooses the next attempt from that.
// The zero Coverage is empty and has no file. It is safe for concurrent use.
type Coverage struct {
	path string

	mu      sync.Mutex
	total   counts // including earlier runs
	run     counts // since Open
	unsaved counts
}

// Open returns the coverage that is stored in a file, which need not exist. If the file is damaged or has another
// version, Open returns an empty Coverage together with the error, and Save replaces the file.
func Open(path string) (*Coverage, error) {
	stored, err := readCounts(path)
	return &Coverage{path: path, total: stored}, err
}

func readCounts(path string) (counts, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return counts{}, nil
	}
	var c counts
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	if err == nil {
		err = c.validate()
	}
	if err != nil {
		return counts{}, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

func (c counts) validate() error {
	if c.Version != coverageVersion {
		return fmt.Errorf("it has version %d, and this program uses version %d", c.Version, coverageVersion)
	}
	numbers := slices.Collect(maps.Values(c.Triggers))
	for name, p := range c.Points {
		if OpOf(name) == "" || strings.ContainsFunc(name, unicode.IsControl) {
			return fmt.Errorf("%q is not a crash point", name)
		}
		numbers = slices.AppendSeq(slices.AppendSeq(append(numbers, p.Misses), maps.Values(p.Seen)), maps.Values(p.Hits))
	}
	if i := slices.IndexFunc(numbers, func(n int) bool { return n < 0 || int64(n) > 1<<50 }); i >= 0 {
		return fmt.Errorf("%d is not a valid count", numbers[i])
	}
	return nil
}

// Path returns the path of the coverage file, or "" if there is none.
func (c *Coverage) Path() string { return c.path }

// Save adds the counts since the last Save to the file, and loads those that concurrent runs have added. If two runs
// save at the same instant, one may lose those counts, and some points are then hit once more than necessary.
func (c *Coverage) Save() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.path == "" {
		return nil
	}
	merged, _ := readCounts(c.path)
	if merged.Version == 0 { // missing or damaged
		merged = c.total
	} else {
		merged.add(c.unsaved)
	}
	merged.Version = coverageVersion
	text, err := json.MarshalIndent(merged, "", " ")
	if err == nil {
		err = replaceFile(c.path, append(text, '\n'))
	}
	if err == nil {
		c.total, c.unsaved = merged, counts{}
	}
	return err
}

func replaceFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(path), ".new-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	_, err = file.Write(content)
	if err := errors.Join(err, file.Close(), os.Chmod(file.Name(), 0o644)); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}

func (c *Coverage) add(more counts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.total.add(more)
	c.run.add(more)
	c.unsaved.add(more)
}

// Saw counts the points that a node reached while a trigger was active.
func (c *Coverage) Saw(t Trigger, seen map[string]int) {
	points := map[string]pointCounts{}
	for name, n := range seen {
		points[name] = pointCounts{Seen: map[Trigger]int{t: n}}
	}
	c.add(counts{Points: points})
}

// Record counts an attempt. hit is nil if it reached no armed point.
func (c *Coverage) Record(a Attempt, hit *Hit) {
	more := counts{Triggers: map[Trigger]int{a.Trigger: 1}, Points: map[string]pointCounts{}}
	if hit != nil {
		c.RecordHit(hit)
	} else {
		for _, point := range a.Expected {
			more.Points[point] = pointCounts{Misses: 1}
		}
	}
	c.add(more)
}

// RecordHit counts a hit without counting an attempt.
func (c *Coverage) RecordHit(hit *Hit) {
	c.add(counts{Points: map[string]pointCounts{hit.Point: {Hits: map[Mode]int{hit.Mode: 1}}}})
}

// A Summary lists crash points by their coverage. Each list is sorted.
type Summary struct {
	Seen     []string // in this run or an earlier one
	NeverHit []string // of those
	SeenNow  []string // in this run
	HitNow   []string // in this run
	FirstHit []string // in this run and in no other
}

// Summary returns the current coverage.
func (c *Coverage) Summary() (s Summary) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.total.Points)) {
		total, now := c.total.Points[name], c.run.Points[name]
		addIf := func(list *[]string, condition bool) {
			if condition {
				*list = append(*list, name)
			}
		}
		addIf(&s.Seen, true)
		addIf(&s.NeverHit, total.hits() == 0)
		addIf(&s.SeenNow, now.seen()+now.hits() > 0)
		addIf(&s.HitNow, now.hits() > 0)
		addIf(&s.FirstHit, now.hits() > 0 && now.hits() == total.hits())
	}
	return s
}
