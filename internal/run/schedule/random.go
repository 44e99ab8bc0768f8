package schedule

import (
	"slices"
	"time"

	"coup/nemesis/player"
)

const (
	// earlyShare is the part of the time after the essentials that one cluster gives to random scripts while the opening
	// goes on.
	earlyShare = 0.25
	// earlyFrom is the shortest run that has early scripts. A shorter one needs all its time for the opening.
	earlyFrom = 30 * time.Second
	// One light cluster in rolesEvery gives half of its time to changes of roles.
	rolesEvery = 3
)

// EarlyScripts is what a cluster claims, like a move, to play random scripts during the opening.
const EarlyScripts = "early scripts"

// owesScript reports whether the next episode is a random script out of turn. The opening can take a whole run, so
// these do not wait for its end. Time for the required faults does not count, however slow they are.
func (a *adaptive) owesScript(now time.Duration) bool {
	t, _ := a.rotation.find(player.CombinationFault)
	if t == nil || !player.Generates(a.faults[player.CombinationFault]) || a.run.Team.Light > 1 || !t.fits(a.end()-now) {
		return false
	}
	if a.optionalFrom == 0 {
		a.optionalFrom = now
	}
	elapsed := (now - a.optionalFrom).Seconds()
	due := a.spec.Duration >= earlyFrom && (a.scriptTime+t.Length/2).Seconds() < earlyShare*elapsed
	if claim := a.run.Team.Claim; due && claim != nil && !claim(EarlyScripts) {
		a.optionalFrom = now // if it inherits the claim, it owes nothing for the time of another cluster
		return false
	}
	return due
}

// forbidOverrun lets an episode begin with a fault only if its usual length fits into the run.
func (r *rotation) forbidOverrun(fault string) {
	if t, _ := r.find(fault); t != nil {
		t.needs = max(t.needs, t.Length)
	}
}

// keepRandomEpisodes leaves the rotation of a light cluster only the strategies whose episodes are generated. It
// changes nothing if there are no random scripts, or if it has been called before. number is as in Team.Light.
func (r *rotation) keepRandomEpisodes(number int) {
	scripts, _ := r.find(player.CombinationFault)
	if scripts == nil || r.onlyRandom {
		return
	}
	r.onlyRandom = true
	r.ceded = nil
	roles, _ := r.find(player.ChangeRoles)
	r.turns = slices.DeleteFunc(r.turns, func(t *turn) bool { return t != scripts && t != roles })
	r.forbidOverrun(player.CombinationFault)
	r.forbidOverrun(player.ChangeRoles)
	if roles != nil && number%rolesEvery == 2 {
		roles.Share = scripts.Share
		roles.spent = 0
	}
}
