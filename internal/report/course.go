package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html/template"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/format"
)

// Course is what several runs in a row came to, such as the windows of a soak, along one time axis. It is kept in
// stretches of equal length, which grow with time: so it stays small however long the runs go on.
type Course struct {
	Width     time.Duration `json:"width_ns"`
	Stretches []stretch     `json:"stretches"`
}

const (
	// shortest is how long a stretch is at first.
	shortest = time.Second
	// mostStretches is from how many on two become one.
	mostStretches = 240
)

// stretch is what happened in a part of the time.
type stretch struct {
	Ended endings `json:"counts"`
	Took  took    `json:"took,omitempty"`
	// how long each of these was the case, by the name of the fault or the node
	Held [3]map[string]time.Duration `json:"held"`
}

const (
	inForce = iota
	leading
	silent
)

// fileCourse has the course of a soak: the records that it was drawn from are gone.
const fileCourse = "course.json"

// Store keeps the course in the folder of the whole.
func (c *Course) Store(dir string) error { return WriteJSON(filepath.Join(dir, fileCourse), c) }

// LoadCourse is what Store kept; empty where that is not to be had, for it proves nothing.
func LoadCourse(dir string) (c Course) {
	text, err := os.ReadFile(filepath.Join(dir, fileCourse))
	if err != nil || json.Unmarshal(text, &c) != nil || c.Width < shortest || len(c.Stretches) > mostStretches {
		return Course{}
	}
	return c
}

// Add adds a run whose clock stood at zero at a time of the whole.
func (c *Course) Add(run checker.Evidence, at time.Duration) {
	for _, op := range run.Ops {
		if final := run.Timeline.Final; final > 0 && op.Invoke >= final {
			continue // these come as fast as they can, and would dwarf all else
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
			c.hold(f.Name, at+f.From, at+min(f.To, end), inForce)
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

// stretch is that of a time.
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

// hold notes that something was the case for some time.
func (c *Course) hold(name string, from, to time.Duration, what int) {
	if from >= to {
		return
	}
	c.stretch(to) // whose making may change the width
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

// halve makes one stretch of two.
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

// bins are the operations as a timeline draws them.
func (c *Course) bins(end time.Duration) []bin {
	bins := make([]bin, len(c.Stretches))
	for i, s := range c.Stretches {
		from := time.Duration(i) * c.Width
		bins[i] = bin{from: from, to: min(from+c.Width, end), ended: s.Ended, p50: s.Took.share(0.5), p99: s.Took.share(0.99)}
	}
	return bins
}

// names are those of all that was ever the case, n2 before n10.
func (c *Course) names(what ...int) (names []string) {
	for _, s := range c.Stretches {
		for _, w := range what {
			names = slices.AppendSeq(names, maps.Keys(s.Held[w]))
		}
	}
	slices.SortFunc(names, shortFirst)
	return slices.Compact(names)
}

// drawCourse draws what a timeline draws of a single run, but for what is too short to be seen. The longer a fault was
// in force in a stretch, or a node led, the higher is the bar.
func drawCourse(c *Course, report checker.Report, end time.Duration) template.HTML {
	if len(c.Stretches) == 0 {
		return ""
	}
	d := timeline{report: report, end: end, y: 6}
	for _, fault := range c.names(inForce) {
		d.shares(c, fault, share{inForce, "fault", "active"})
	}
	d.y += gap
	bins := c.bins(end)
	d.rates(bins)
	d.latencies(bins)
	for _, node := range c.names(leading, silent) {
		d.shares(c, node, share{silent, "silent", "without an answer"}, share{leading, "leader", "the leader"})
	}
	return d.drawing()
}

// share is what may have been the case for a part of a stretch, how it is drawn and what it is called.
type share struct {
	what       int
	class, was string
}

// longest is the most that these have in one stretch, which is drawn as high as a row.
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

// shares is the row of a fault or a node: a bar for each stretch, of all that was the case with it.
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

// took counts latencies by their length, each bucket a twelfth longer than the one before it, from a microsecond to a
// hundred seconds.
type took map[int]int32

const (
	buckets   = 240
	perOctave = 9 // buckets until latencies are twice as long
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

// share is the latency that a share of all did not exceed; 0 where there are none.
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
