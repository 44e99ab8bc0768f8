package schedule

import (
	"fmt"
	"slices"
	"strings"

	"coup/internal/format"
	"coup/nemesis/crashfault"
)

// Summary implements Schedule. It says what the run covered, and whether a longer one is likely to cover more.
func (a *adaptive) Summary() (s Summary) {
	if s.Gaps = a.tour.gaps(); a.spec.RequiresEssentials() {
		s.Gaps = append(s.Gaps, a.duties.gaps()...)
	}
	total, unreached, seldom := 0, 0, 0
	for name := range a.plans {
		count := a.injected[name]
		switch total += count; {
		case count == 0 && a.misses[name] == 0:
			unreached++
		case count > 0 && count < enoughTries:
			seldom++
		}
	}
	if total == 0 {
		return s
	}
	text := fmt.Sprintf("The adaptive schedule injected %s (%s) of %d of %d types. ", format.Of(total, "fault"),
		format.Of(a.followUps, "follow-up"), len(a.injected), len(a.plans))
	switch {
	case unreached > 0:
		text += fmt.Sprintf("A longer run will cover more: this one did not reach %s.", format.Of(unreached, "type"))
	case seldom > 0:
		text += fmt.Sprintf("A longer run may find more: %s got fewer than %d tries.", format.Of(seldom, "type"), enoughTries)
	case slices.ContainsFunc(a.spec.Faults, crashfault.Uses):
		text += fmt.Sprintf("Each got at least %d tries, but a longer run may hit more crash points.", enoughTries)
	default:
		text += fmt.Sprintf("Each got at least %d tries, so a longer run is likely to find only rare bugs.", enoughTries)
	}
	s.Notes = []string{text}
	if len(a.unavailable) > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("Some episodes ended before a follow-up that this run does not have: %s.",
			strings.Join(slices.Sorted(slices.Values(a.unavailable)), ", ")))
	}
	for _, own := range a.run.Strategies {
		if a.rotation.episodes[own.Name] == 0 {
			s.Notes = append(s.Notes, fmt.Sprintf("The strategy %q had no episode.", own.Name))
		}
	}
	return s
}
