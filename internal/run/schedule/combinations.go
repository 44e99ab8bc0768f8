package schedule

import (
	"slices"
	"time"

	"coup/nemesis/player"
	"coup/nemesis/strategy"
)

// combinationStrategies returns the strategy that plays random scripts, if the run has that fault. Other runs do not
// get it, because every strategy takes part in the random choices of the rotation.
func combinationStrategies(spec Spec) []strategy.Strategy {
	if !slices.ContainsFunc(spec.Faults, player.Combines) {
		return nil
	}
	return []strategy.Strategy{{
		Name: player.CombinationFault, Share: 900, Length: 5 * time.Second, Opening: -1,
		First: []move{{Fault: player.CombinationFault, Load: strategy.Light}},
		Episode: func(d dice, first move) []move {
			// The health probe has shown the damage in memory. A restart shows the damage on the disks.
			all := []move{{Fault: "kill-all", After: strategy.WhenServing}}
			return append([]move{first}, strategy.Pick(d, nil, nil, killAgain(d), all)...)
		},
	}}
}

// Continue makes a schedule go on with the search of an earlier one on the same cluster, as in the windows of a soak.
func Continue(s, earlier Schedule) {
	next, adapts := s.(*adaptive)
	if previous, adapted := earlier.(*adaptive); adapts && adapted {
		next.backlog = previous.backlog.rest(next.spec, next.rotation)
	}
}
