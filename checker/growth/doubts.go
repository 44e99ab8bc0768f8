package growth

import (
	"fmt"
	"math"
	"time"
)

// Leaks returns the largest trend of each held resource that has no limit. Data and times do not leak: both may grow
// with a history that the system keeps on purpose.
func (l Log) Leaks(limits Limits) (leaks []Trend) {
	for _, metric := range Metrics {
		if _, limited := limits[string(metric)]; limited || !metric.IsHeld() {
			continue
		}
		var largest Trend
		for _, t := range l.Trends {
			if t.Metric == metric && t.Excess > largest.Excess {
				largest = t
			}
		}
		if largest.Metric != "" {
			leaks = append(leaks, largest)
		}
	}
	return leaks
}

// Allowance returns the line of the table max_growth that allows twice the trend of a held resource.
func (t Trend) Allowance() string {
	if t.Metric.IsSize() {
		return fmt.Sprintf(`%s = "%.0fMiB"`, t.Metric, math.Ceil(2*t.Excess/mib))
	}
	return fmt.Sprintf("%s = %.0f", t.Metric, math.Ceil(2*t.Excess))
}

// Unchecked returns the metrics that have a limit, but were not measured well enough to show a trend.
func (l Log) Unchecked(limits Limits) (unchecked []Metric) {
	for _, metric := range Metrics {
		if _, limited := limits[string(metric)]; limited && !l.couldShowTrend(metric) {
			unchecked = append(unchecked, metric)
		}
	}
	return unchecked
}

// couldShowTrend reports whether a metric has enough values. One that is sampled all the time must also have been
// sampled in the last quarter of the soak.
func (l Log) couldShowTrend(metric Metric) bool {
	s := l.Series[metric]
	if metrics[metric].rule.periodSize(len(s.Buckets)-s.warmUp()) == 0 {
		return false
	}
	var end time.Duration
	for _, other := range l.Series {
		end = max(end, other.end())
	}
	return metric.IsTime() || s.end() >= end*3/4
}

// end returns when the last bucket ends, or 0 if there is none.
func (s Series) end() time.Duration {
	if len(s.Buckets) == 0 {
		return 0
	}
	return s.Buckets[len(s.Buckets)-1].At + s.Width
}
