package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
)

// The faults in this file hold one direction of some connections, cause an event, and then release the held bytes. A
// message thus arrives in another term, incarnation, log or configuration than the one that it was sent in.

const holdProof = "the receiver acknowledges the held bytes only after the release, unless one end has closed the " +
	"connection"

// soon releases the bytes while the nodes are still adapting to the event. One injection in three omits it, and holds
// them until it is healed.
const soon = "wait 1ms to 400ms; release"

// rejoin returns the step that gives a node a moment to catch up. It may be waiting for the held bytes.
func rejoin(name string) string { return "\nwait until " + name + " caught up within $rejoin\n" }

var lateAfterElection = connectionFault{
	focus: leaderOf,
	traps: func(s *Scene, leader string) []cluster.Trap {
		followers := Shuffled(s.others(), s.Rand)
		links := slices.Concat(eitherWay(s, leader, followers), requests(s, IDs(s.Cluster)))
		switch s.Rand.IntN(4) {
		case 0: // followers have nothing to tell each other but votes
			links = append(links, towards(followers[1:], followers[:1])...)
		case 1:
			links = append(links, cluster.Link{From: leader, To: cluster.Clients})
		}
		return holds(s, links)
	},
	late: &scripted{inject: replaceLeader + "heal", held: soon, event: "$new was elected", vary: varyElection},
}.on(Fault{
	Name: "late-after-election", Strategy: "late message",
	Summary: "hold messages from and to the leader, and partition it until it is replaced; they then arrive",
	Details: "At the delivery, the former leader is still partitioned, follows its successor, or has been elected again.",
	Role:    Role{RoleLeader, "isolated"}, Minimum: 3, Uses: []Ability{ToCut, toWait}, Patience: stepTimeout,
	Proof: holdProof + "; " + cutProof, Evidence: []Evidence{OfLinks},
})

const replaceLeader = `
hold leader as victim
isolate victim
wait until leader other than victim within $election as new
wait 100ms
`

func varyElection(_ context.Context, s *Scene, sc *scripted) error {
	traits := cluster.TraitsOf(s.Cluster)
	if sc.inject = replaceLeader; !traits.Leader {
		sc.inject = fmt.Sprintf("hold leader as victim; isolate victim; wait %v\n", max(traits.Failover, electionWait/2))
		sc.event = "$victim was partitioned"
	}
	if !resetsSenders(sc.traps) { // the bytes can cross the partition
		sc.healing = "release"
		return nil
	}
	if sc.inject += "heal"; traits.Leader && s.Rand.IntN(3) == 0 {
		sc.inject += rejoin("victim") + "elect victim; heal"
	}
	return nil
}

// lateAfterRestart holds nothing that goes to the restarted node, because a new process has no old connections.
var lateAfterRestart = connectionFault{
	focus: anyNode,
	traps: func(s *Scene, node string) []cluster.Trap {
		others := Without(IDs(s.Cluster), node)
		return holds(s, slices.Concat(towards([]string{node}, others), requests(s, others)))
	},
	late: &scripted{
		inject: "hold any as victim; crash victim; start victim; wait until victim responded" + rejoin("victim"),
		held:   soon,
		event:  "$victim was killed and restarted",
	},
}.on(Fault{
	Name: "late-after-restart", Strategy: "late message",
	Summary: "hold messages from clients and from one node, and kill and restart that node; they then arrive",
	Minimum: 2, Uses: []Ability{ToKill, toWait}, Patience: stepTimeout,
	Proof: holdProof + "; " + killProof, Evidence: []Evidence{OfDeath},
})

var lateAfterSnapshot = connectionFault{
	focus: func(s *Scene) string { return aFollower(s)[0] },
	traps: func(s *Scene, follower string) []cluster.Trap {
		ends := Shuffled([]string{follower, s.Leader}, s.Rand)
		others := eitherWay(s, s.Leader, Shuffled(Without(s.others(), follower), s.Rand)[:1])
		// A snapshot needs many writes, so no sender may wait.
		return resetting(holds(s, slices.Concat(towards(ends[:1], ends[1:]), others, requests(s, IDs(s.Cluster)))))
	},
	late: &scripted{
		inject: `
hold follower as victim
isolate victim
choose leader as source
wait until source took 2 snapshots within 5s # most systems keep some entries before their snapshot
hold transfer to victim
heal
wait 500ms # for systems that do not report whether a node has caught up` + rejoin("victim"),
		held:  soon,
		event: "$source took a snapshot",
		vary: func(_ context.Context, s *Scene, sc *scripted) error {
			sc.inject = strings.Replace(sc.inject, "took 2", fmt.Sprint("took ", 1+s.Rand.IntN(2)), 1)
			if !slices.ContainsFunc(sc.traps, func(t cluster.Trap) bool { return !ofClients(t.Link) }) {
				sc.inject = strings.Replace(sc.inject, "hold transfer to victim", "", 1)
			}
			return nil
		},
	},
}.on(Fault{
	Name: "late-after-snapshot", Strategy: "late message after a snapshot",
	Summary: "hold messages of a follower, and partition it until the leader takes a snapshot; they then arrive",
	Details: "The first large transfer to the follower after the partition is held, too. coup waits for 5 s " +
		"for the leader to write a snapshot file or to discard a part of its log.",
	Role: Role{RoleFollower, "isolated"}, Minimum: 3, Uses: []Ability{ToCut, toWait}, Patience: stepTimeout,
	Proof: holdProof + "; " + cutProof, Evidence: []Evidence{OfLinks},
})

// lateAfterReconfig must not hold its own admin commands, or one could undo the healing. It therefore leaves clients
// alone, and resets the senders before the first command, which a follower might forward. A script cannot ensure that.
var lateAfterReconfig = connectionFault{
	focus: func(s *Scene) string { return aFollower(s)[0] },
	traps: func(s *Scene, follower string) []cluster.Trap {
		return resetting(holds(s, eitherWay(s, s.Leader, []string{follower})))
	},
	then: removeWhileHeld,
}.on(Fault{
	Name: "late-after-reconfig", Strategy: "other",
	Summary: "hold messages between the leader and a follower, and remove the follower; they then arrive",
	Details: "They arrive before or after it is added again.",
	Class:   ClassMembership, Role: Role{RoleFollower, "removed"}, Minimum: 3, Patience: stepTimeout,
	Systems: "any system with a membership API", Uses: []Ability{toChangeMembers(false), ToGrow, ToKill, ToCut, toWait},
	Proof: holdProof + "; " + MembersProof,
})

func removeWhileHeld(ctx context.Context, s *Scene, traps *trapSet, o Outcome) (Installed, Outcome) {
	f := Compose(s.Cluster, traps)
	f.Rests = Regularly(DrawTime(s.Rand, 0, 400*time.Millisecond))
	if s.Rand.IntN(3) > 0 {
		f.Step = func(ctx context.Context) error {
			f.Step = nil
			_ = traps.release(ctx) // healing tries again, and reports a failure
			return nil
		}
	}
	addBack := s.Rand.IntN(3) > 0
	removed, change := s.reform(ctx, func([]string, string, Rand) Change { return Change{Remove: o.Targets} })
	if removed != nil {
		f.Parts = append(f.Parts, removed)
	}
	switch change.Result {
	case ResultSkipped:
		change = Outcome{Result: ResultInstalled, Untested: "held messages, but skipped its event: " + change.Reason}
	case ResultInstalled:
		o.Connections.After = o.Targets[0] + " was removed"
		if addBack && removed.Heal(ctx).Result == ResultHealed { // or else healing tries again
			o.Connections.After += " and added again"
		}
	}
	err := traps.look(ctx)
	o.Connections.Catches = traps.catches
	return f, o.and(change).Unless(err)
}
