package report

import (
	"fmt"
	"strings"

	"coup/checker/guarantee"
	"coup/checker/record"
	"coup/internal/format"
)

// consistencyLines describes a guarantee that is weaker than linearizability, and what was measured. The brief form
// omits the single losses.
func consistencyLines(c *record.Consistency, brief bool) (lines []ScopeLine) {
	if c == nil {
		return nil
	}
	declared := c.Guarantee + "; no stronger guarantee was shown to hold"
	if len(c.Held) > 0 {
		declared = c.Guarantee + "; also held: " + strings.Join(c.Held, ", ")
	}
	stale := "no read was provably stale on the keys that passed"
	if c.StaleReads > 0 {
		stale = fmt.Sprintf("%s, by up to %s", format.Of(c.StaleReads, "stale read"), format.Latency(c.Staleness))
	}
	lines = []ScopeLine{{"guarantee", declared}, {"staleness", stale}}
	if g, _ := guarantee.Parse(c.Guarantee); !g.AllowsLoss() {
		return lines
	} else if c.LostWrites == 0 {
		return append(lines, ScopeLine{"loss", "no acknowledged write was provably lost as the guarantee allows"})
	}
	lines = append(lines, ScopeLine{"loss", fmt.Sprintf("%s in all; at most %s or %s of writes at a time",
		format.Of(c.LostWrites, "acknowledged write"), format.Count(c.LargestLoss.Writes), format.Latency(c.LongestLoss))})
	for _, l := range c.Losses {
		if brief || l.Writes == 0 {
			continue
		}
		cause := l.Cause()
		if l.OldLeader != l.NewLeader {
			cause += fmt.Sprintf(" from %s to %s", l.OldLeader, l.NewLeader)
		}
		text := fmt.Sprintf("%s within %s, at the %s between %s and %s", format.Of(l.Writes, "write"),
			format.Latency(l.Period), cause, inSeconds(l.From), inSeconds(l.To))
		if l.In != "" {
			text += " of " + l.In
		}
		lines = append(lines, ScopeLine{"loss", text})
	}
	return lines
}
