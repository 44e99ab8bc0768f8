package runner

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/format"
	"coup/nemesis"
)

// coveredFaults counts the faults that an adaptive schedule injected and proved.
type coveredFaults struct {
	byType    map[string]int
	total     int
	followUps int
}

func (c *coveredFaults) add(e nemesis.Event) {
	if c.byType == nil {
		c.byType = map[string]int{}
	}
	c.byType[e.Fault]++
	c.total++
	if e.Follows != 0 {
		c.followUps++
	}
}

// enoughTries is how often a fault must be injected before another try is unlikely to show something new. A race that
// one try in five hits is missed by that many tries with a probability of about one in ten.
const enoughTries = 10

// missing returns the fault types that were never injected, in order.
func (a *adaptive) missing() []string {
	injected := func(name string) bool { return a.covered.byType[name] > 0 }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.plans)), injected)
}

// findings reports the recorded fault types that a replay could not inject.
func (a *adaptive) findings() []checker.Reason {
	if a == nil || a.script == nil || !a.loop.nemesis.begun || a.loop.broken() || len(a.missing()) == 0 {
		return nil
	}
	return []checker.Reason{{Verdict: checker.Inconclusive, Checker: NameRun,
		Text: fmt.Sprintf("The replay could not inject %s.", strings.Join(a.missing(), ", "))}}
}

// notes says what the schedule covered, and whether a longer run is likely to cover more. A window of a soak has no
// notes, because the next window continues its work.
func (a *adaptive) notes() []string {
	if a == nil || a.script != nil || a.covered.total == 0 || a.loop.earlier != nil || a.loop.broken() {
		return nil
	}
	c, unreached, seldom := a.covered, 0, 0
	for name := range a.plans {
		switch count := c.byType[name]; {
		case count == 0 && a.misses[name] == 0:
			unreached++
		case count > 0 && count < enoughTries:
			seldom++
		}
	}
	text := fmt.Sprintf("The adaptive schedule injected %s (%s) of %d of %d types. ", format.Of(c.total, "fault"),
		format.Of(c.followUps, "follow-up"), len(c.byType), len(a.plans))
	switch {
	case unreached > 0:
		text += fmt.Sprintf("A longer run will cover more: this one did not reach %s.", format.Of(unreached, "type"))
	case seldom > 0:
		text += fmt.Sprintf("A longer run may find more: %s got fewer than %d tries.", format.Of(seldom, "type"), enoughTries)
	case c.byType[nemesis.CrashPointSearch] > 0:
		text += fmt.Sprintf("Each got at least %d tries, but a longer run may hit more crash points.", enoughTries)
	default:
		text += fmt.Sprintf("Each got at least %d tries, so a longer run is likely to find only rare bugs.", enoughTries)
	}
	return []string{text}
}
