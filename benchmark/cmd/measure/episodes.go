package main

import (
	"cmp"
	"fmt"
	"time"
)

// episodeTable returns how much the runs of the correct node did in a minute. It is empty without such runs on real
// nodes.
func episodeTable(contenders []*contender, duration time.Duration) string {
	passed := func(r result) bool { return r.bug == "" && r.verdict == "pass" }
	if contenders[0].simulated || len(contenders[0].where(passed)) == 0 {
		return ""
	}
	out := &grid{contenders: contenders}
	out.WriteString("\n")
	out.row("in a minute", func(c *contender) string { return c.name + ": injections | random scripts" })
	out.row("---", func(*contender) string { return "--- | ---" })
	out.row("correct node", func(c *contender) string {
		runs := c.where(passed)
		if len(runs) == 0 {
			return "not measured |"
		}
		var injections, episodes float64
		for _, r := range runs {
			injections += float64(r.injections)
			episodes += float64(r.episodes)
		}
		minutes := float64(len(runs)) * cmp.Or(c.duration, duration).Minutes()
		return fmt.Sprintf("%.0f | %.0f", injections/minutes, episodes/minutes)
	})
	return out.String()
}
