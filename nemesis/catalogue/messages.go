package catalogue

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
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
	focus: nemesis.LeaderOf,
	traps: func(s *nemesis.Scene, leader string) []cluster.Trap {
		followers := nemesis.Shuffled(s.Others(), s.Rand)
		links := slices.Concat(primitive.EitherWay(s, leader, followers), primitive.RequestLinks(s, nemesis.IDs(s.Cluster)))
		switch s.Rand.IntN(4) {
		case 0: // followers have nothing to tell each other but votes
			links = append(links, nemesis.Towards(followers[1:], followers[:1])...)
		case 1:
			links = append(links, cluster.Link{From: leader, To: cluster.Clients})
		}
		return primitive.HoldTraps(s, links)
	},
	late: &player.Scripted{Inject: replaceLeader + "heal", Held: soon, Event: "$new was elected", Vary: varyElection},
}.on(nemesis.Fault{
	Name: "late-after-election", Strategy: "late message",
	Summary: "hold messages from and to the leader, and partition it until it is replaced; they then arrive",
	Details: "At the delivery, the former leader is still partitioned, follows its successor, or has been elected again.",
	Role:    nemesis.Role{Is: nemesis.RoleLeader, Did: "isolated"}, Minimum: 3, Uses: []nemesis.Ability{nemesis.ToCut,
		nemesis.ToWait}, Patience: player.StepTimeout,
	Proof: holdProof + "; " + nemesis.CutProof, Evidence: []nemesis.Evidence{nemesis.OfLinks},
})

const replaceLeader = `
hold leader as victim
isolate victim
wait until leader other than victim within $election as new
wait 100ms
`

func varyElection(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	traits := cluster.TraitsOf(s.Cluster)
	if sc.Inject = replaceLeader; !traits.Leader {
		sc.Inject = fmt.Sprintf("hold leader as victim; isolate victim; wait %v\n", max(traits.Failover, nemesis.ElectionWait/2))
		sc.Event = "$victim was partitioned"
	}
	if !primitive.ResetsSenders(sc.Traps) { // the bytes can cross the partition
		sc.Healing = "release"
		return nil
	}
	if sc.Inject += "heal"; traits.Leader && s.Rand.IntN(3) == 0 {
		sc.Inject += rejoin("victim") + "elect victim; heal"
	}
	return nil
}

// lateAfterRestart holds nothing that goes to the restarted node, because a new process has no old connections.
var lateAfterRestart = connectionFault{
	focus: nemesis.AnyNode,
	traps: func(s *nemesis.Scene, node string) []cluster.Trap {
		others := nemesis.Without(nemesis.IDs(s.Cluster), node)
		return primitive.HoldTraps(s, slices.Concat(nemesis.Towards([]string{node}, others),
			primitive.RequestLinks(s, others)))
	},
	late: &player.Scripted{
		Inject: "hold any as victim; crash victim; start victim; wait until victim responded" + rejoin("victim"),
		Held:   soon,
		Event:  "$victim was killed and restarted",
	},
}.on(nemesis.Fault{
	Name: "late-after-restart", Strategy: "late message",
	Summary: "hold messages from clients and from one node, and kill and restart that node; they then arrive",
	Minimum: 2, Uses: []nemesis.Ability{nemesis.ToKill, nemesis.ToWait}, Patience: player.StepTimeout,
	Proof: holdProof + "; " + nemesis.KillProof, Evidence: []nemesis.Evidence{nemesis.OfDeath},
})

var lateAfterSnapshot = connectionFault{
	focus: func(s *nemesis.Scene) string { return nemesis.AFollower(s)[0] },
	traps: func(s *nemesis.Scene, follower string) []cluster.Trap {
		ends := nemesis.Shuffled([]string{follower, s.Leader}, s.Rand)
		others := primitive.EitherWay(s, s.Leader, nemesis.Shuffled(nemesis.Without(s.Others(), follower), s.Rand)[:1])
		// A snapshot needs many writes, so no sender may wait.
		return primitive.Resetting(primitive.HoldTraps(s, slices.Concat(nemesis.Towards(ends[:1], ends[1:]), others,
			primitive.RequestLinks(s, nemesis.IDs(s.Cluster)))))
	},
	late: &player.Scripted{
		Inject: `
hold follower as victim
isolate victim
choose leader as source
wait until source took 2 snapshots within 5s # most systems keep some entries before their snapshot
hold transfer to victim
heal
wait 500ms # for systems that do not report whether a node has caught up` + rejoin("victim"),
		Held:  soon,
		Event: "$source took a snapshot",
		Vary: func(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
			sc.Inject = strings.Replace(sc.Inject, "took 2", fmt.Sprint("took ", 1+s.Rand.IntN(2)), 1)
			if !slices.ContainsFunc(sc.Traps, func(t cluster.Trap) bool { return !nemesis.OfClients(t.Link) }) {
				sc.Inject = strings.Replace(sc.Inject, "hold transfer to victim", "", 1)
			}
			return nil
		},
	},
}.on(nemesis.Fault{
	Name: "late-after-snapshot", Strategy: "late message after a snapshot",
	Summary: "hold messages of a follower, and partition it until the leader takes a snapshot; they then arrive",
	Details: "The first large transfer to the follower after the partition is held, too. coup waits for 5 s " +
		"for the leader to write a snapshot file or to discard a part of its log.",
	Role: nemesis.Role{Is: nemesis.RoleFollower, Did: "isolated"}, Minimum: 3, Uses: []nemesis.Ability{nemesis.ToCut,
		nemesis.ToWait}, Patience: player.StepTimeout,
	Proof: holdProof + "; " + nemesis.CutProof, Evidence: []nemesis.Evidence{nemesis.OfLinks},
})

// lateAfterReconfig must not hold its own admin commands, or one could undo the healing. It therefore leaves clients
// alone, and resets the senders before the first command, which a follower might forward.
var lateAfterReconfig = connectionFault{
	focus: func(s *nemesis.Scene) string { return nemesis.AFollower(s)[0] },
	traps: func(s *nemesis.Scene, follower string) []cluster.Trap {
		return primitive.Resetting(primitive.HoldTraps(s, primitive.EitherWay(s, s.Leader, []string{follower})))
	},
	sparesClients: true,
	late: &player.Scripted{
		Inject: expelWhileHeld + "; readmit",
		Held:   soon,
		Event:  "$victim was removed and added again",
		Vary:   varyRemoval,
	},
}.on(nemesis.Fault{
	Name: "late-after-reconfig", Strategy: "other",
	Summary: "hold messages between the leader and a follower, and remove the follower; they then arrive",
	Details: "They arrive before or after it is added again.",
	Class:   nemesis.ClassMembership, Role: nemesis.Role{Is: nemesis.RoleFollower, Did: "removed"}, Minimum: 3,
	Patience: player.StepTimeout,
	Systems:  "any system with a membership API", Uses: []nemesis.Ability{reconfig.ToChangeMembers(false),
		nemesis.ToGrow, nemesis.ToKill, nemesis.ToCut, nemesis.ToWait},
	Proof: holdProof + "; " + reconfig.MembersProof,
})

const expelWhileHeld = "hold follower as victim; expel victim"

func varyRemoval(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) (err error) {
	if s.Rand.IntN(3) == 0 {
		sc.Inject = expelWhileHeld
		sc.Event = "$victim was removed"
	}
	if err = reconfig.ClaimRemoval(s, sc.Cast["victim"][0]); err == nil {
		sc.Removal, err = reconfig.Hold(ctx, s)
	}
	return err
}
