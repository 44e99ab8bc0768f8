package soak

import (
	"fmt"
	"slices"

	"coup/checker/doubt"
	"coup/checker/growth"
	"coup/checker/record"
	"coup/internal/format"
	"coup/systems"
)

// leaks returns the trends that keep the soak from passing if it ends now. A replay looks only for its own failure.
func (k *soaking) leaks() []growth.Trend {
	if k.replays {
		return nil
	}
	return k.course.Growth.Leaks(k.growthLimits())
}

// extendForLeaks gives a soak that has used up its duration more time, if only a leak keeps it from passing. A cache
// may then fill up. All of that time is used, since asking after each window would let noise hide a leak.
func (k *soaking) extendForLeaks() {
	leaks := k.leaks()
	if k.extension > 0 || k.left() > 0 || k.report.Verdict != record.Pass || len(leaks) == 0 {
		return
	}
	more := min(k.Options.Duration, warmUpTime)
	k.extension = more - k.left()
	if k.Extended != nil {
		k.Extended(leaks[0], more)
	}
}

// watchesProcesses reports whether the soak was extended, and still has to see whether a process stops growing.
func (k *soaking) watchesProcesses() bool {
	return k.extension > 0 && slices.ContainsFunc(k.course.Growth.Trends, func(t growth.Trend) bool {
		_, limited := k.growthLimits()[string(t.Metric)]
		return t.Node != "" && !limited
	})
}

// growthDoubts returns why the measurements of a soak that has run to its end do not allow a pass.
func (k *soaking) growthDoubts() (reasons []record.Reason) {
	add := func(rule, waiver, text string, arguments ...any) {
		reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: growth.Name, Doubt: rule,
			Waiver: waiver, Text: fmt.Sprintf(text, arguments...)})
	}
	for _, t := range k.leaks() {
		add(doubt.Leak, fmt.Sprintf("add `%s` under `[max_growth]` in the system file", t.Allowance()),
			"The %v. Live data does not explain that, so it looks like a leak. If it should level off, use a longer "+
				"--duration.", t)
	}
	if _, optional := k.System.(systems.OptionalGrowthLimits); optional {
		return reasons
	}
	for _, metric := range k.course.Growth.Unchecked(k.growthLimits()) {
		add(doubt.UncheckedLimit, fmt.Sprintf("remove `%s` from `[max_growth]` in the system file", metric),
			"The limit on the %s was not checked: %s.", metric.Name(), k.whyUnchecked(metric))
	}
	return reasons
}

// whyUnchecked returns what a metric lacks to show a trend.
func (k *soaking) whyUnchecked(metric growth.Metric) string {
	values := 0
	for _, b := range k.course.Growth.Series[metric].Buckets {
		values += b.Count
	}
	switch {
	case metric == growth.Failover || metric == growth.Start:
		return fmt.Sprintf("the soak measured it %s, and a trend needs a longer --duration with faults such as "+
			"kill-leader", format.Of(values, "time"))
	case values > 0 || metric.IsTime():
		return fmt.Sprintf("the soak measured it %s, which is too few or ended too early to show a trend",
			format.Of(values, "time"))
	}
	return "measuring it needs namespaces, or Docker on this machine and access to the nodes' processes and volumes"
}
