package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html/template"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/format"
	"coup/internal/nemesis/faultname"
	"coup/internal/plaintext"
	"coup/internal/results/rundir"
)

// A Course summarizes consecutive runs, such as the windows of a soak, on one time axis. It divides time into stretches
// of equal width, and doubles the width as needed, so that it stays small however long the runs last.
type Course struct {
	Width     time.Duration `json:"width_ns"`
	Stretches []stretch     `json:"stretches"`
}

const (
	// shortest is the initial width of a stretch.
	shortest = time.Second
	// mostStretches is the maximum number of stretches. Beyond it, neighbors are merged in pairs.
	mostStretches = 240
)

// A stretch summarizes one interval of a Course.
type stretch struct {
	Ended endings `json:"counts"`
	Took  took    `json:"took,omitempty"`
	// Held is how long each fault was active and each node was leading or silent. It is indexed by active, leading or
	// silent, and then by the name of the fault or node.
	Held [3]map[string]time.Duration `json:"held"`
}

const (
	active = iota
	leading
	silent
)

// fileCourse stores a soak's Course, which cannot be recomputed once the windows' records are removed.
const fileCourse = "course.json"

// Store writes the Course to the soak's directory.
func (c *Course) Store(dir string) error { return rundir.WriteJSON(filepath.Join(dir, fileCourse), c) }

// LoadCourse reads the Course that Store wrote. If that fails it returns an empty one, since the Course does not affect
// the verdict.
func LoadCourse(dir string) (c Course) {
	text, err := plaintext.ReadFile(filepath.Join(dir, fileCourse))
	if err != nil || json.Unmarshal(text, &c) != nil || c.Width < shortest || len(c.Stretches) > mostStretches {
		return Course{}
	}
	return c
}

// Add adds a run. at is the time on the Course's axis at which the run's clock was zero.
func (c *Course) Add(run checker.Evidence, at time.Duration) {
	for _, op := range run.Ops {
		if final := run.Timeline.Final; final > 0 && op.Invoke >= final {
			continue // final reads are not rate limited, and would dwarf the rest
		}
		ended := op.Return
		if ended == history.Never {
			ended = op.Invoke
		}
		s := c.stretch(at + ended)
		if s.Ended.add(op); op.Outcome == history.OK {
			s.Took.add(bucketOf(op.Return-op.Invoke), 1)
		}
	}
	end := run.Timeline.End
	for _, f := range run.Faults {
		if f.Attempt == checker.Installed {
			c.hold(faultname.Printed(f.Name), at+f.From, at+min(f.To, end), active)
		}
	}
	for _, node := range checker.Standings(run.Observations) {
		from, to := at+node.From, at+min(node.To, end)
		switch {
		case node.Silent:
			c.hold(node.Node, from, to, silent)
		case node.Leads > 0:
			c.hold(node.Node, from, to, leading)
		}
	}
}

// Truncate removes the stretches that begin at or after end. A stretch that spans end cannot be split, and is kept.
func (c *Course) Truncate(end time.Duration) {
	for i := range c.Stretches {
		if time.Duration(i)*c.Width >= end {
			c.Stretches = c.Stretches[:i]
			return
		}
	}
}

// stretch returns the stretch that contains a time, and creates it if necessary.
func (c *Course) stretch(at time.Duration) *stretch {
	c.Width = cmp.Or(c.Width, shortest)
	for at/c.Width >= mostStretches {
		c.halve()
	}
	i := int(at / c.Width)
	for i >= len(c.Stretches) {
		c.Stretches = append(c.Stretches, stretch{})
	}
	return &c.Stretches[i]
}

// hold records that a fault or node was in the state what during a period.
func (c *Course) hold(name string, from, to time.Duration, what int) {
	if from >= to {
		return
	}
	c.stretch(to) // first, because creating it may change the width
	for from < to {
		next := min(to, (from/c.Width+1)*c.Width)
		c.stretch(from).hold(what, name, next-from)
		from = next
	}
}

func (s *stretch) hold(what int, name string, d time.Duration) {
	if s.Held[what] == nil {
		s.Held[what] = map[string]time.Duration{}
	}
	s.Held[what][name] += d
}

// halve merges the stretches in pairs, doubling their width.
func (c *Course) halve() {
	c.Width *= 2
	for i, s := range c.Stretches {
		if i%2 == 0 {
			c.Stretches[i/2] = s
			continue
		}
		sum := &c.Stretches[i/2]
		for how, n := range s.Ended {
			sum.Ended[how] += n
		}
		for bucket, n := range s.Took {
			sum.Took.add(bucket, n)
		}
		for what, all := range s.Held {
			for name, d := range all {
				sum.hold(what, name, d)
			}
		}
	}
	c.Stretches = c.Stretches[:(len(c.Stretches)+1)/2]
}

// bins returns the operation counts and latencies in the form that a timeline draws.
func (c *Course) bins(end time.Duration) []bin {
	bins := make([]bin, len(c.Stretches))
	for i, s := range c.Stretches {
		from := time.Duration(i) * c.Width
		bins[i] = bin{from: from, to: min(from+c.Width, end), ended: s.Ended, p50: s.Took.share(0.5), p99: s.Took.share(0.99)}
	}
	return bins
}

// names returns the faults or nodes that were ever in one of the given states, with n2 before n10.
func (c *Course) names(what ...int) (names []string) {
	for _, s := range c.Stretches {
		for _, w := range what {
			names = slices.AppendSeq(names, maps.Keys(s.Held[w]))
		}
	}
	slices.SortFunc(names, shortFirst)
	return slices.Compact(names)
}

// drawCourse draws a Course like the timeline of a single run. Individual faults and leaderships are too short to see,
// so the height of each bar shows how long a fault was active, or a node led, within its stretch.
func drawCourse(c *Course, report checker.Report, end time.Duration) template.HTML {
	if len(c.Stretches) == 0 {
		return ""
	}
	d := timeline{report: report, end: end, y: 6}
	for _, fault := range c.names(active) {
		d.shares(c, fault, share{active, "fault", "active"})
	}
	d.y += gap
	bins := c.bins(end)
	d.rates(bins)
	d.latencies(bins)
	for _, node := range c.names(leading, silent) {
		d.shares(c, node, share{silent, "silent", "unresponsive"}, share{leading, "leader", "the leader"})
	}
	return d.drawing()
}

// A share is a state that is drawn as a bar, with its CSS class and its description.
type share struct {
	what       int
	class, was string
}

// longest returns the longest total time in these states that any fault or node has in one stretch. It corresponds to
// the full height of a row.
func (c *Course) longest(all []share) (longest time.Duration) {
	for _, s := range c.Stretches {
		sums := map[string]time.Duration{}
		for _, share := range all {
			for name, held := range s.Held[share.what] {
				sums[name] += held
				longest = max(longest, sums[name])
			}
		}
	}
	return longest
}

// shares draws the row of a fault or node, with one stacked bar per stretch.
func (d *timeline) shares(c *Course, name string, all ...share) {
	bottom, longest := d.y+rowHeight-2, c.longest(all)
	d.put(`<path class="g" d="M%.1f %.1fh%.1f"/>`, gutter, bottom, plotWidth)
	d.name(name, d.y+12)
	for i, s := range c.Stretches {
		from := time.Duration(i) * c.Width
		to, top := min(from+c.Width, d.end), bottom
		for _, share := range all {
			held := s.Held[share.what][name]
			if held == 0 {
				continue
			}
			height := max(1, (rowHeight-4)*float64(held)/float64(longest))
			top -= height
			d.bar(share.class, from, to, top, height,
				fmt.Sprintf("%s to %s: %s was %s for %s", format.Time(from), format.Time(to), name, share.was, format.Time(held)))
		}
	}
	d.y += rowHeight
}

// took is a latency histogram with logarithmic buckets. Each bucket is about a twelfth larger than the previous one,
// and together they range from a microsecond to about 100 seconds.
type took map[int]int32

const (
	buckets   = 240
	perOctave = 9 // buckets per doubling of the latency
)

func bucketOf(d time.Duration) int {
	return min(int(perOctave*math.Log2(max(1, float64(d)/float64(time.Microsecond)))), buckets-1)
}

func (t *took) add(bucket int, n int32) {
	if *t == nil {
		*t = took{}
	}
	(*t)[bucket] += n
}

// share returns the latency at a quantile from 0 to 1, or 0 if the histogram is empty.
func (t took) share(share float64) time.Duration {
	all := 0
	for _, n := range t {
		all += int(n)
	}
	left := int(share * float64(all-1))
	for bucket := range buckets {
		if left -= int(t[bucket]); left < 0 {
			return time.Duration(math.Exp2((float64(bucket)+0.5)/perOctave) * float64(time.Microsecond))
		}
	}
	return 0
}
