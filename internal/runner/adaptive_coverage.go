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

// NameSchedule is the checker that reports what an adaptive schedule covered.
const NameSchedule = "schedule"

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

// findings returns what the schedule covered, and whether a longer run is likely to cover more.
func (a *adaptive) findings() []checker.Reason {
	if a == nil || !a.loop.nemesis.begun {
		return nil
	}
	var never, ineffective []string
	seldom := 0
	for _, name := range slices.Sorted(maps.Keys(a.plans)) {
		switch count := a.covered.byType[name]; {
		case count == 0 && a.misses[name] > 0 && a.script == nil:
			ineffective = append(ineffective, name)
		case count == 0:
			never = append(never, name)
		case count < enoughTries:
			seldom++
		}
	}
	if a.script != nil {
		if len(never) == 0 || a.loop.broken() {
			return nil
		}
		return []checker.Reason{{Verdict: checker.Inconclusive, Checker: NameSchedule,
			Text: fmt.Sprintf("The replay could not inject %s.", strings.Join(never, ", "))}}
	}
	c := a.covered
	reason := checker.Reason{Verdict: checker.Pass, Checker: NameSchedule, Text: fmt.Sprintf(
		"The adaptive schedule injected %s of %d of %d types, %d of them as follow-ups.", format.Of(c.total, "fault"),
		len(c.byType), len(a.plans), c.followUps)}
	if len(ineffective) > 0 {
		reason.Text += fmt.Sprintf(" Tried without a proven effect: %s.", strings.Join(ineffective, ", "))
	}
	switch {
	case len(never) > 0:
		reason.Text += fmt.Sprintf(" A longer run will cover more: it did not reach %s.", format.Of(len(never), "type"))
		reason.Details = []string{"not reached: " + strings.Join(never, ", ")}
	case seldom > 0:
		reason.Text += fmt.Sprintf(" A longer run may find more: %s got fewer than %d tries.", format.Of(seldom, "type"),
			enoughTries)
	default:
		reason.Text += fmt.Sprintf(" Each got at least %d tries, so a longer run is likely to find only rare bugs.", enoughTries)
	}
	return []checker.Reason{reason}
}
