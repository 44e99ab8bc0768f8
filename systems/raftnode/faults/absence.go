package faults

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// The faults in this file partition one voter from most others while the membership changes. They then leave that voter
// connected to just enough nodes to form a majority, by the size of the configuration that it remembers.

// minAbsenceVoters is the minimum number of voters. A majority must remain without the partitioned voter and without
// the removed ones.
const minAbsenceVoters = 5

// In amnesia, those nodes are former voters with empty disks, so the group is no majority.
var amnesia = absence(amnesiaScript, nemesis.Fault{
	Name: "amnesia", Affects: nemesis.SomeTargets,
	Summary: "partition a voter, wipe other nodes' disks, and connect it only to them; they must not win an election",
	Details: "In the configuration that the voter remembers, it forms a majority with the wiped nodes. However, a " +
		"node that lost its disk must not vote. Otherwise, they would elect a second leader alongside the leader of the " +
		"other nodes.",
})

// In unknownMembers, they are new and have replaced other voters, so the group is a majority.
var unknownMembers = absence(unknownMembersScript, nemesis.Fault{
	Name:    "unknown-members",
	Summary: "partition a voter, replace others with new nodes, and connect it only to them; they must elect a leader",
	Details: "Together they form a majority, but the voter has never heard of the new nodes. It must grant its vote " +
		"regardless of whether the candidate is in its configuration (Raft thesis, section 4.2.3).",
	Uses: []nemesis.Ability{nemesis.RoomFor(func(now int) int { return now + now/2 })},
})

// numbered repeats a text for each number up to count, which takes the place of #, and joins the results.
func numbered(text, separator string, count int) string {
	var all []string
	for i := range count {
		all = append(all, strings.ReplaceAll(text, "#", fmt.Sprint(i+1)))
	}
	return strings.Join(all, separator)
}

func amnesiaScript(company int) string {
	return fmt.Sprintf(`choose follower as away
%[1]s
choose away+%[2]s as group
choose all except group as rest
cut away from rest
expel %[2]s
%[3]s
start %[2]s`, numbered("choose follower as old#", "\n", company), numbered("old#", "+", company),
		numbered("wipe old#", "\n", company))
}

// unknownMembersScript starts the new nodes first, because that waits until all others can reach them.
func unknownMembersScript(company int) string {
	return fmt.Sprintf(`choose follower as away
choose half except away as old
%[1]s
choose away+%[2]s as group
choose all except group as rest
cut away from rest
race changes of old+%[2]s
cut %[2]s from rest`, numbered("start spare node as new#", "\n", company), numbered("new#", "+", company))
}

// absence fills in f as a fault whose script depends on how many nodes join the partitioned voter.
func absence(scriptFor func(company int) string, f nemesis.Fault) nemesis.Fault {
	f.Evidence = []nemesis.Evidence{nemesis.OfLinks, nemesis.OfMembers}
	f.Effect.Files = faultspec.FilesUnsynced
	f.Class = nemesis.ClassOther
	f.OnRequest = true
	f.KeepsQuorum = true
	f.Minimum = minAbsenceVoters
	f.RealNodes = true
	f.Uses = slices.Concat(f.Uses, toReformWithCuts)
	f.Takes = nemesis.ClaimEverything
	f.Proof = nemesis.ProbesProof + "; " + reconfig.MembersProof
	return player.Scripted{
		Inject:  scriptFor(minAbsenceVoters / 2),
		Targets: "group",
		Vary: func(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
			held, err := holdMembers(ctx, s)
			if err != nil {
				return err
			}
			sc.Inject = scriptFor(len(s.Cluster.Nodes()) / 2)
			sc.Own = (&absentChanges{held: held}).own()
			return nil
		},
	}.On(f)
}

// absentChanges takes the membership steps, which a system that guarantees less than raftnode would not survive.
type absentChanges struct {
	held    *reconfig.Held
	spares  []string
	members *cluster.Members // after the change
}

func (a *absentChanges) own() player.Own {
	return player.Own{Active: a.held, Evidence: func(o *nemesis.Outcome) { o.Members = a.members },
		Primitives: map[script.Form]player.Primitive{script.StartSpare: a.startSpare, script.Race: a.change,
			script.Expel: a.change, script.Wipe: a.wipe, script.Start: a.startEmpty}}
}

func (a *absentChanges) startSpare(ctx context.Context, step *player.Step) (err error) {
	step.Nodes, err = a.held.StartSpares(ctx, 1)
	a.spares = append(a.spares, step.Nodes...)
	return err
}

// change adds the spare nodes and removes the others, in one command.
func (a *absentChanges) change(ctx context.Context, step *player.Step) (err error) {
	if err := step.Proven(); err != nil {
		return err
	}
	a.members, err = a.held.Replace(ctx, a.spares, nemesis.Without(step.Nodes, a.spares...))
	return err
}

func (a *absentChanges) wipe(ctx context.Context, step *player.Step) error {
	return a.held.Wipe(ctx, step.Nodes[0])
}

func (a *absentChanges) startEmpty(ctx context.Context, step *player.Step) error {
	for _, node := range step.Nodes {
		if err := a.held.StartEmpty(ctx, node); err != nil {
			return err
		}
	}
	return nil
}
