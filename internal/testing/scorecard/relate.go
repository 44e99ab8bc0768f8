package main

import (
	"slices"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/failure"
)

// relate merges the sightings of one cluster that begin together, and taints those that follow earlier damage.
func relate(sightings []sighting) []sighting {
	related := slices.Clone(sightings)
	for i, s := range sightings {
		for j, other := range sightings {
			switch {
			case i == j || !other.mayDamage():
			case s.beginsWith(other):
				related[i].together = append(related[i].together, other)
			case other.At < s.At || other.At == s.At && j < i:
				related[i].tainted = true
			}
		}
	}
	return related
}

// beginsWith reports whether two sightings began at the same moment and have the same suspect. Which of them a client
// observed first is then a matter of chance.
func (s sighting) beginsWith(other sighting) bool {
	if len(s.Suspects) == 0 || len(other.Suspects) == 0 || s.since == 0 || s.since == record.Never {
		return false
	}
	return s.Suspects[0].ID == other.Suspects[0].ID && (s.since-other.since).Abs() < lastMoment
}

// mayDamage reports whether the failure may have damaged data. Events that a watch omitted or repeated have not.
func (s sighting) mayDamage() bool {
	watchesOnly := s.Kind == record.AnomalyWatchMissed || s.Kind == record.AnomalyWatchOrder
	return s.Verdict == record.Violation && !failure.IsHarmless(s.Kind) && !watchesOnly
}

// compare returns the result of a control with this verdict, and its failures if they are unrelated to the sighting.
func (s sighting) compare(control checker.Report) (result string, unrelated []checker.Failure) {
	for _, symptom := range append([]sighting{s}, s.together...) {
		if _, same := control.FindFailure(symptom.Signature); same {
			return controlFailed, nil
		}
	}
	if len(control.DistinctFailures) > 0 {
		return controlUnrelated, control.DistinctFailures
	}
	return string(control.Verdict), nil
}
