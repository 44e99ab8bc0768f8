package record

import (
	"fmt"
	"time"
)

// MaxExtension is how many times its limit a wait is extended at most, because the nodes were starved of CPU.
const MaxExtension = 2

// BlameStarvation returns a sentence that blames a delay of length took on a lack of CPU time, or "" if the delay is
// confirmed. starved is how much of it the nodes lost. Less than a tenth explains nothing. Otherwise the rest must
// still reach the limit. Nodes that lost more than an extension makes up for may miss every timeout, however long coup
// waits.
func BlameStarvation(starved, took, limit time.Duration) string {
	rest := took - starved
	if starved <= 0 || starved < took/10 || rest >= limit && starved <= MaxExtension*rest {
		return ""
	}
	return fmt.Sprintf("nodes waited for a CPU for %.1f of these %.1f s, so the failure is not confirmed. "+
		"Repeat the run on a less busy machine.", starved.Seconds(), took.Seconds())
}

// StarvationExcuse is BlameStarvation for a span of the run.
func StarvationExcuse(e Evidence, within Span, limit time.Duration) string {
	return BlameStarvation(Overlap(e.Starved, within), within.Length(), limit+e.Stalled(within))
}
