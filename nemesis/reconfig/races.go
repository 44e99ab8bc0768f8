package reconfig

import "slices"

// A membershipRace specifies the changes of one round, and the fault against the leader.
type membershipRace struct {
	aim aim
	// cutFirst partitions the leader from the majority before the requests are sent. The leader can then append a change
	// but not commit it, which holds the change open without any hook in the system.
	cutFirst bool
	// failure is injected while the requests are in flight. Without cutFirst it races with them. It may be empty.
	failure string
	// inherits lets only a follower that has the uncommitted change succeed the leader.
	inherits bool
}

// An aim selects the first request of a round. The other requests are random.
type aim int

const (
	anyChange aim = iota
	addOne
	removeOne
	removeTwo // in one request if the system allows it, and otherwise in two
)

var (
	// killMidChange reliably makes the leader fail while a change is in flight. Until then it must refuse the others.
	killMidChange = membershipRace{aim: addOne, cutFirst: true, failure: leaderKilled}
	// splitMajorities leaves the leader with a majority of the new voters, and its successor with one of the old voters.
	// The leader's side must neither commit nor elect, and must roll the change back afterward. If that side has a
	// follower, the leader is restarted first, and must recover the uncommitted change from its log.
	splitMajorities = membershipRace{aim: removeTwo, cutFirst: true}
	// inheritChange makes a new leader finish the change of its predecessor, which then resumes.
	inheritChange = membershipRace{aim: removeOne, cutFirst: true, failure: leaderPaused, inherits: true}
)

// provingRaces take turns until the leader has failed during a change. The later ones are for systems and clients
// that refuse every change at a partitioned leader.
var provingRaces = []membershipRace{killMidChange, {cutFirst: true, failure: leaderKilled}, {failure: leaderKilled}}

// firstRaces are played by every injection, as soon as one of those has proven the fault.
var firstRaces = []membershipRace{splitMajorities, inheritChange}

// membershipRaces are played in a random order while the fault is held.
var membershipRaces = append([]membershipRace{
	{cutFirst: true, failure: leaderKilled, inherits: true}, {cutFirst: true, failure: leaderPaused}, {cutFirst: true},
	{failure: leaderKilled}, {failure: leaderPaused}, {failure: LeaderPartitioned}, killMidChange,
}, firstRaces...)

func (r *reconfiguration) nextScenario() membershipRace {
	if len(r.deck) == 0 {
		r.deck = slices.Clone(membershipRaces)
		r.scene.Rand.Shuffle(len(r.deck), func(i, j int) { r.deck[i], r.deck[j] = r.deck[j], r.deck[i] })
	}
	s := r.deck[0]
	r.deck = r.deck[1:]
	return s
}
