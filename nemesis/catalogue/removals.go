package catalogue

import (
	"context"
	"slices"

	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
)

// This file has the built-in scripts that take a node out of the cluster.

// A victimPicker chooses the node that a script expels.
type victimPicker func(*nemesis.Scene) (string, error)

func anyRemovable(s *nemesis.Scene) (string, error) {
	return nemesis.Shuffled(reconfig.Removable(s), s.Rand)[0], nil
}

func anyFollower(s *nemesis.Scene) (string, error) {
	return nemesis.Shuffled(s.Others(), s.Rand)[0], nil
}

// oftenTheLeader also prefers the target of the previous fault.
func oftenTheLeader(s *nemesis.Scene) (string, error) {
	unremovable := nemesis.Without(nemesis.IDs(s.Cluster), reconfig.Removable(s)...)
	return s.Victim(nemesis.Without(nemesis.Serving(s.View, s.Cluster), unremovable...))
}

// expelling prepares a script that expels its victim.
func expelling(pick victimPicker) player.Variation {
	return func(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
		victim, err := pick(s)
		if err != nil {
			return err
		}
		sc.Cast = map[string][]string{"victim": {victim}}
		if err = reconfig.ClaimRemoval(s, victim); err == nil {
			sc.Removal, err = reconfig.Hold(ctx, s)
		}
		return err
	}
}

const emptyVictim = "crash any as victim; expel victim; wipe victim"

var replaceNode = player.Scripted{
	Inject:      emptyVictim,
	Targets:     "victim",
	TestsQuorum: true,
	Vary:        expelling(anyRemovable),
}.On(reconfig.Changing(false, nemesis.Fault{Name: "replace", Minimum: 3,
	Summary: "kill a node, remove it and wipe its disk; it rejoins later under the same name"}))

var readd = player.Scripted{
	Inject:      "expel follower as victim",
	Held:        "wait 50ms to 400ms; readmit; wait 50ms to 400ms; expel victim",
	Repeats:     true,
	Targets:     "victim",
	TestsQuorum: true,
	Vary:        expelling(anyFollower),
}.On(reconfig.Changing(true, nemesis.Fault{Name: "readd", Minimum: 3,
	Role:    nemesis.Role{Is: nemesis.RoleFollower, Did: "removed"},
	Summary: "repeatedly remove a follower and add it back with its data"}))

var tornJoin = player.Scripted{
	Inject:  emptyVictim + "; start victim; crash victim during fsync",
	Targets: "victim",
	Vary:    expelling(anyRemovable),
}.On(nemesis.Fault{
	Name:    "torn-join",
	Summary: "replace a node, and cut the new node's power during one of its first fsyncs; it restarts later",
	Class:   nemesis.ClassOther, OnRequest: true, KeepsQuorum: true, Minimum: 3, RealNodes: true,
	Halts: true, Patience: 2 * primitive.TearTime, Systems: "any system with a membership API",
	Evidence: []nemesis.Evidence{nemesis.OfDeath},
	Uses:     []nemesis.Ability{nemesis.ToLosePower, reconfig.ToChangeMembers(false), nemesis.ToGrow, nemesis.ToKill},
	Proof:    "the new node is dead; after healing, it is running and a majority reports it as a member",
})

// oldCopy restarts one node on an older copy of its files. According to that copy the node is a member, but it has
// forgotten its later votes and acknowledgments. To make that safe, the node is removed from the cluster while it is
// dead. Any election or commit under the old configuration needs a majority of that configuration, and every such
// majority includes a node that knows of the removal.
var oldCopy = unlessSystemHasOwn(player.Scripted{
	Inject: `
terminate any as victim
copy files of victim
start victim
wait until victim caught up
wait 1s # it acknowledges writes that the copy lacks
crash victim
expel victim
revert files of victim
start victim`,
	Targets: "victim",
	Vary:    expelling(oftenTheLeader),
}.On(nemesis.Fault{
	Name:    player.OldCopy,
	Summary: "kill one node, remove it from the members, and restart it from an older copy of its files; it rejoins later",
	Details: "With the old copy, the node believes that it is still a member. It may vote twice in one term, or lack " +
		"committed entries that it had acknowledged. Raft does not tolerate this in a voter, so the node is removed before " +
		"it restarts. It may exit or keep running, but responses to clients must remain correct. Later, it rejoins with an " +
		"empty disk. The check is stricter for raftnode: the node must discover that it was removed, stay passive, and " +
		"rejoin with the files that it has.",
	Effect: nemesis.MayExit(faultspec.FilesModified),
	Class:  nemesis.ClassOther, Groups: []string{"corruption"}, OnRequest: true, KeepsQuorum: true, Minimum: 3,
	RealNodes: true, Patience: 3 * nemesis.StartTime, Systems: "raftnode, etcd, nats, hashicorp",
	Uses:     []nemesis.Ability{reconfig.ToChangeMembers(false), nemesis.ToWriteDisks, nemesis.ToGrow, nemesis.ToStop},
	Evidence: []nemesis.Evidence{nemesis.OfDeath, nemesis.OfDamage, nemesis.OfMembers},
	Proof: "before the node restarts, a majority reports its removal, and its files match the copy and differ from " +
		"their previous contents; after healing, the original membership is restored",
	Suits: primitive.CopiesDisks(player.OldCopy),
}))

// unlessSystemHasOwn makes old-copy use the system's stricter version if there is one.
func unlessSystemHasOwn(f nemesis.Fault) nemesis.Fault {
	generic := f.Do
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		if own := nemesis.SystemDamages(s.Cluster); own != nil {
			return own.OldCopy(ctx, s)
		}
		return generic(ctx, s)
	}
	return f
}

// memberChanges lists the faults that change the members, and restore them on healing.
var memberChanges = slices.Concat(reconfig.Changes, []nemesis.Fault{replaceNode, readd})
