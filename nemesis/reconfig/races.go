package reconfig

import (
	"fmt"
	"slices"
	"time"

	"coup/nemesis"
	"coup/nemesis/script"
)

// This file lists the races, and generates their scripts.

// The parts of those scripts.
const (
	// naming declares the names that the others use. Each race chooses their nodes by its requests.
	naming      = "choose leader as old; choose old+minority as side; choose follower as heir\n"
	sendChanges = "race changes of any+any"

	crashLeader     = "crash old"
	pauseLeader     = "pause old"
	partitionLeader = "partition side"
	// favorHeir replaces that partition with one in which the nodes can reach only the heir, so that no other can win.
	favorHeir = "separate all except heir; heal heir"
)

// A membershipRace specifies the changes of one round, and the fault against the leader.
type membershipRace struct {
	aim aim
	// cutFirst partitions the leader from the majority before the requests are sent. The leader can then append a change
	// but not commit it, which holds the change open without any hook in the system.
	cutFirst bool
	// failure is the step that follows the requests, or empty. Without cutFirst it races with them.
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
	killMidChange = membershipRace{aim: addOne, cutFirst: true, failure: crashLeader}
	// splitMajorities leaves the leader with a majority of the new voters, and its successor with one of the old voters.
	// The leader's side must neither commit nor elect, and must roll the change back afterward. If that side has a
	// follower, the leader is restarted first, and must recover the uncommitted change from its log.
	splitMajorities = membershipRace{aim: removeTwo, cutFirst: true}
	// inheritChange makes a new leader finish the change of its predecessor, which then resumes.
	inheritChange = membershipRace{aim: removeOne, cutFirst: true, failure: pauseLeader, inherits: true}
)

// provingRaces take turns until the leader has failed during a change. The later ones are for systems and clients
// that refuse every change at a partitioned leader.
var provingRaces = []membershipRace{killMidChange, {cutFirst: true, failure: crashLeader}, {failure: crashLeader}}

// firstRaces are played by every injection, as soon as one of those has proven the fault.
var firstRaces = []membershipRace{splitMajorities, inheritChange}

// membershipRaces are played in a random order while the fault is held.
var membershipRaces = append([]membershipRace{
	{cutFirst: true, failure: crashLeader, inherits: true}, {cutFirst: true, failure: pauseLeader}, {cutFirst: true},
	{failure: crashLeader}, {failure: pauseLeader}, {failure: partitionLeader}, killMidChange,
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

// opening returns the steps up to the leader's failure, which follows the requests after a delay. A failure replaces
// the partition before it, once that is proven. A follower that received the leader's last entries can then win the
// election, unless the others have already held one.
func (s membershipRace) opening(delay time.Duration) string {
	sending := fmt.Sprintf("%s; wait %v; %s", sendChanges, delay, s.failure)
	switch {
	case !s.cutFirst:
		return sending
	case s.failure == "":
		return partitionLeader + "; " + sending
	case s.inherits:
		return partitionLeader + "; " + sending + "; " + favorHeir
	}
	return partitionLeader + "; " + sending + "; heal"
}

// succession returns the steps that send more requests to a new leader, and give those some time. If the system does
// not report its leader, they only allow time for an election.
func succession(reportsLeader bool, failover, delay time.Duration) string {
	election := fmt.Sprintf("wait until leader other than old within %v as new", nemesis.ElectionWait+failover)
	if !reportsLeader {
		election = fmt.Sprint("wait ", nemesis.ElectionWait/2+failover)
	}
	return fmt.Sprintf("%s; %s; wait %v", election, sendChanges, delay)
}

// typicalRace returns the steps of killMidChange.
func typicalRace() []string {
	text := killMidChange.opening(3*appendTime) + "; " + succession(true, 0, 300*time.Millisecond)
	return script.MustParse(naming + text).Compact().Lines()
}
