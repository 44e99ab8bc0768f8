package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/growth"
	"coup/internal/format"
)

// GrowthLines says what has grown in a soak, and what could not be measured. A trend above its limit is a failure,
// which has the details.
func GrowthLines(log growth.Log) (lines []ScopeLine) {
	for _, t := range log.Trends {
		text := t.String()
		if _, exceeded := t.Exceeds(log.Limits); exceeded {
			text = t.Metric.Name() + ", beyond its limit"
		}
		lines = append(lines, ScopeLine{Label: "growth", Text: text})
	}
	var remarks []string
	if len(lines) == 0 && len(log.Series) > 0 {
		remarks = append(remarks, "no trend in what was measured")
	}
	if log.HasOnlyYoungProcesses() {
		remarks = append(remarks,
			"no process ran for more than "+format.Time(log.Oldest)+", which is too short to show a slow leak")
	}
	if len(remarks) > 0 {
		lines = append(lines, ScopeLine{Label: "growth", Text: strings.Join(remarks, ", but ")})
	}
	var missing []string
	for _, metric := range []growth.Metric{growth.Memory, growth.Files, growth.Threads, growth.Data} {
		if len(log.Series[metric].Buckets) == 0 {
			missing = append(missing, metric.Name())
		}
	}
	if len(missing) > 0 && len(log.Series) > 0 {
		lines = append(lines, ScopeLine{Label: "growth", Text: "not measured: " + strings.Join(missing, ", ") +
			". That needs namespaces, or Docker on this machine and access to the nodes' processes and volumes"})
	}
	return lines
}

// chart plots a metric: a line through the means, in a band from the lowest to the highest values.
func (d *timeline) chart(metric growth.Metric, log growth.Log) {
	s := log.Series[metric]
	var highest float64
	for _, b := range s.Buckets {
		highest = max(highest, b.High)
	}
	if highest <= 0 {
		return
	}
	place := func(value float64) float64 { return d.y + plot*(1-0.92*value/highest) }
	d.shade()
	d.put(`<text x="0" y="%.1f">%s</text>`, d.y+plot/2, metric.Name())
	class := "p50"
	if slices.ContainsFunc(log.Trends, func(t growth.Trend) bool { return t.Metric == metric }) {
		class = "p99"
		d.legend(class, "grows", d.y+plot/2+15)
	}
	for _, value := range []float64{0, highest} {
		d.put(`<path class="g" d="M%.1f %.1fh%.1f"/>`, gutter, place(value), plotWidth)
	}
	d.scale("0", place(0)-3)
	d.scale(metric.Format(highest), place(highest))
	var line strings.Builder
	move := 'M'
	for _, b := range s.Buckets {
		top, until := place(b.High), b.At+max(s.Width, time.Millisecond)
		d.bar("band "+class, b.At, until, top-1, place(b.Low)-top+2, fmt.Sprintf("%s: %s to %s", format.Time(b.At),
			metric.Format(b.Low), metric.Format(b.High)))
		fmt.Fprintf(&line, "%c%.1f %.1f", move, d.x((b.At+until)/2), place(b.Mean()))
		move = 'L'
	}
	d.put(`<path class="line %s" d="%s"/>`, class, line.String())
	d.y += plot + gap/2
}
