package schedule

import (
	"time"

	"coup/nemesis"
)

const (
	// earlyShare is the part of the time after the essentials that rounds get while the opening goes on.
	earlyShare = 0.25
	// earlyFrom is the shortest run that has early rounds. A shorter one needs all its time for the opening.
	earlyFrom = 30 * time.Second
)

// owesRound reports whether the next episode is a round out of turn. The opening can take a whole run, so one cluster
// of a team does not wait for its end. Time for the required faults does not count, however slow they are.
func (a *adaptive) owesRound(now time.Duration) bool {
	t, _ := a.rotation.find(nemesis.CombinationFault)
	if t == nil || !a.faults[nemesis.CombinationFault].HasActors() || a.spec.Duration < earlyFrom {
		return false
	}
	if a.optionalFrom == 0 {
		a.optionalFrom = now
	}
	due := (a.roundTime + t.Length/2).Seconds() < earlyShare*(now-a.optionalFrom).Seconds()
	claim := a.run.Team.Claim
	return due && (claim == nil || claim("early rounds"))
}
