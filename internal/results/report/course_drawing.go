package report

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/growth"
	"coup/internal/format"
)

// names returns the faults or nodes that were in one of the given states for longest, with n2 before n10.
func (c *Course) names(most int, what ...int) []string {
	total := map[string]time.Duration{}
	for _, s := range c.Stretches {
		for _, w := range what {
			for name, held := range s.Held[w] {
				total[name] += held
			}
		}
	}
	names := slices.SortedFunc(maps.Keys(total), func(a, b string) int {
		return cmp.Or(cmp.Compare(total[b], total[a]), shortFirst(a, b))
	})
	return slices.SortedFunc(slices.Values(names[:min(most, len(names))]), shortFirst)
}

// maxFaultLanes is how many fault types get a lane each; more share one. maxNodeLanes is how many nodes get one, since
// membership faults keep adding nodes.
const maxFaultLanes, maxNodeLanes = 5, 9

// drawCourse draws a Course like the timeline of a single run. Individual faults and leaderships are too short to see,
// so the height of each bar shows how long a fault was active, or a node led, within its stretch.
func drawCourse(c *Course, report checker.Report, end time.Duration) template.HTML {
	if len(c.Stretches) == 0 {
		return ""
	}
	d := timeline{report: report, end: end, y: 6}
	d.counts(c, "leader exits", "leader", func(s stretch) (float64, string) {
		return float64(s.Exits), format.Of(s.Exits, "planned exit")
	})
	if faults := c.names(maxFaultLanes+1, active); len(faults) > maxFaultLanes {
		d.counts(c, "faults", "fault", allFaults)
	} else {
		for _, fault := range faults {
			d.shares(c, fault, share{active, "fault", "active"})
		}
	}
	d.y += gap
	for _, metric := range growth.Metrics {
		if metric != growth.Latency { // it has a plot of its own
			d.chart(metric, c.Growth)
		}
	}
	d.y += gap / 2
	bins := c.bins(end)
	d.rates(bins)
	d.latencies(bins)
	for _, node := range c.names(maxNodeLanes, leading, silent, restarting) {
		d.shares(c, node, share{silent, "silent", "unresponsive"}, share{restarting, "fail", "restarting as planned"},
			share{leading, "leader", "the leader"})
	}
	return d.drawing()
}

// allFaults returns for how many seconds faults were active in a stretch, and their names.
func allFaults(s stretch) (seconds float64, names string) {
	for _, held := range s.Held[active] {
		seconds += held.Seconds()
	}
	return seconds, format.Shorten(strings.Join(slices.Sorted(maps.Keys(s.Held[active])), ", "), 200)
}

// counts draws a lane with an amount for each stretch, unless it would be empty. of also describes the amount.
func (d *timeline) counts(c *Course, name, class string, of func(stretch) (float64, string)) {
	var most float64
	for _, s := range c.Stretches {
		amount, _ := of(s)
		most = max(most, amount)
	}
	if most == 0 {
		return
	}
	bottom := d.y + rowHeight - 2
	d.put(`<path class="g" d="M%.1f %.1fh%.1f"/>`, gutter, bottom, plotWidth)
	d.name(name, d.y+12)
	for i, s := range c.Stretches {
		if amount, text := of(s); amount > 0 {
			from, height := time.Duration(i)*c.Width, max(1, (rowHeight-4)*amount/most)
			d.bar(class, from, from+c.Width, bottom-height, height,
				fmt.Sprintf("%s to %s: %s", format.Time(from), format.Time(from+c.Width), text))
		}
	}
	d.y += rowHeight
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
