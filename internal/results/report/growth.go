package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/stats"
	"coup/internal/checker/growth"
	"coup/internal/format"
	"coup/internal/nemesis/faultname"
	"coup/nemesis"
)

// answers returns what the reader of a soak's report wants to know first.
func (c *Course) answers(r checker.Report) (lines []ScopeLine) {
	if text := historyAnswer(r); text != "" {
		lines = append(lines, ScopeLine{Label: "history", Text: text})
	}
	lines = append(lines, ScopeLine{Label: "leader exits", Text: format.Count(c.LeaderExits) + ", as planned"})
	if c.LeaderExits == 0 {
		lines[len(lines)-1].Text = "none"
	}
	for _, took := range r.Recovery {
		if EndsLeader(took.Fault) && took.Median > 0 {
			lines = append(lines, ScopeLine{Label: "failover", Text: fmt.Sprintf("median %s, longest %s, after %s (%s)",
				format.Latency(took.Median), format.Latency(took.Longest), faultname.Printed(took.Fault),
				format.Of(took.Count, "time"))})
		}
	}
	return append(lines, GrowthLines(c.Growth)...)
}

// EndsLeader reports whether the fault of a checker.Impact ends the leader's process.
// Its recovery is then a failover.
func EndsLeader(name string) bool {
	fault, _ := nemesis.Find(name)
	return name == stats.LeaderExit || fault.Kills() && fault.Role.Is == nemesis.RoleLeader
}

// historyAnswer says whether the history is linearizable, or has whichever guarantee it was checked against.
func historyAnswer(r checker.Report) string {
	var texts []string
	for _, c := range r.Checkers {
		switch {
		case c.Skipped:
		case c.Name == checker.NameLinearizability && c.Verdict == checker.Pass:
			texts = append(texts, "linearizable")
		case c.Name == checker.NameLinearizability && c.Verdict == checker.Violation:
			texts = append(texts, "not linearizable")
		case c.Name == checker.NameLinearizability, c.Name == checker.NameConsistency,
			c.Name == checker.NameDurability && c.Verdict != checker.Pass:
			texts = append(texts, c.Name+": "+string(c.Verdict))
		}
	}
	return strings.Join(texts, "; ")
}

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
	if len(lines) == 0 && len(log.Series) > 0 {
		lines = append(lines, ScopeLine{Label: "growth", Text: "no trend in what was measured"})
	}
	if log.HasOnlyYoungProcesses() {
		lines = append(lines, ScopeLine{Label: "growth", Text: "no process ran for more than " + format.Time(log.Oldest) +
			", which is too short to show a slow leak"})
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
