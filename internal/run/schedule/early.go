package schedule

import (
	"fmt"
	"time"

	"coup/nemesis"
)

const (
	// earlyShare is the part of the time after the essentials that one cluster gives to random scripts while the opening
	// goes on. spareShare is the part of a cluster that the opening does not need.
	earlyShare, spareShare = 0.25, 0.8
	// openers is how many additional clusters share the opening with the first. It then takes about 20 s.
	openers = 2
	// earlyFrom is the shortest run that has early scripts. A shorter one needs all its time for the opening.
	earlyFrom = 30 * time.Second
)

// owesScript reports whether the next episode is a random script out of turn. The opening can take a whole run, so
// these do not wait for its end. Time for the required faults does not count, however slow they are.
func (a *adaptive) owesScript(now time.Duration) bool {
	t, _ := a.rotation.find(nemesis.CombinationFault)
	if t == nil || !a.faults[nemesis.CombinationFault].Generates() {
		return false
	}
	if a.optionalFrom == 0 {
		a.optionalFrom = now
	}
	elapsed := (now - a.optionalFrom).Seconds()
	if a.isSpare() {
		return a.scriptTime.Seconds() <= spareShare*elapsed
	}
	due := a.spec.Duration >= earlyFrom && (a.scriptTime+t.Length/2).Seconds() < earlyShare*elapsed
	claim := a.run.Team.Claim
	return due && (claim == nil || claim("early scripts"))
}

// isSpare reports whether enough other clusters play the opening.
func (a *adaptive) isSpare() bool {
	if !a.run.Team.Additional || a.run.Team.Claim == nil {
		return false
	}
	for i := range openers {
		if a.run.Team.Claim(fmt.Sprint("opener ", i+1)) {
			return false
		}
	}
	return true
}
