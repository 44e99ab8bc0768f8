package schedule

import (
	"time"

	"coup/nemesis"
)

const (
	// earlyShare is the least part of the time that rounds get in a cluster that also tests the essentials.
	earlyShare = 0.4
	// earlyFrom is the shortest run that has early rounds. A shorter one needs all its time for the opening.
	earlyFrom = 30 * time.Second
	// After 1/firstRoundPart of the duration, no round delays the essentials. A slow system needs its time for them.
	firstRoundPart = 5
)

// owesRound reports whether the next episode is a round out of turn. The opening can take a whole run, so one cluster
// of a team does not wait for its end. If that is an additional cluster, it plays nothing but rounds.
func (a *adaptive) owesRound(elapsed time.Duration) bool {
	t, _ := a.rotation.find(nemesis.CombinationFault)
	team := a.run.Team
	if t == nil || !a.faults[nemesis.CombinationFault].HasActors() || a.spec.Duration < earlyFrom {
		return false
	}
	due := team.Additional || (a.roundTime+t.Length/2).Seconds() < earlyShare*elapsed.Seconds()
	return due && (team.Claim == nil || team.Claim("early rounds"))
}

// owesFirstRound reports whether a round even precedes the remaining essentials.
func (a *adaptive) owesFirstRound(elapsed time.Duration) bool {
	return a.rotation.episodes[nemesis.CombinationFault] == 0 && elapsed < a.spec.Duration/firstRoundPart &&
		len(a.required) == 0 && a.owesRound(elapsed)
}
