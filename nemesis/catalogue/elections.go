package catalogue

import (
	"context"
	"strings"

	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/player"
)

// This file has the built-in scripts that arrange an election. Ordinary elections seldom test the rules for votes (Raft
// paper, sections 5.2 and 5.4.1), because an up-to-date node usually wins before any other has campaigned.

// awaitingElections fills in f as a changing partition that needs to see who leads.
func awaitingElections(f nemesis.Fault) nemesis.Fault {
	f.OnRequest = true
	f.RealNodes = true
	f.Uses = []nemesis.Ability{nemesis.ToReportLeader, nemesis.ToWait}
	f.Patience = player.StepTimeout
	return changingPartition(f)
}

const (
	// electorate divides the nodes other than the candidate. With the voters, it has a bare majority.
	electorate = `
choose half except candidate as voters
choose all except candidate+voters as outside
`
	// comeback reconnects a partitioned candidate, and makes it the only node that can reach a majority.
	comeback = `
partition outside
separate voters
heal candidate`
	// candidacy does that for a connected candidate. The voters lose the leader first, so that the candidate's log is
	// at least as long as theirs.
	candidacy = "choose follower as candidate" + electorate + `
cut outside from voters
separate voters
wait 350ms
cut outside from candidate
`
	// openElection lets the voters elect another node.
	openElection = "\nafter $election: heal voters"
)

const candidacyDetails = "Only that node can reach a majority, and it must not win an election. A few seconds later, the " +
	"nodes of that majority can also reach each other."

// staleCandidate forces an election in which a node with a log that is too short takes part.
var staleCandidate = player.Scripted{
	Inject: "isolate follower as candidate" + electorate,
	Held:   "wait 200ms to 600ms" + comeback + openElection,
}.On(changingPartition(nemesis.Fault{
	Name: "stale-candidate", Strategy: "stale candidate", OnRequest: true,
	Summary: "partition a follower until it lags, then reconnect it and partition the leader in the same step",
	Details: candidacyDetails,
}))

// deposedCandidate forces an election in which a node with a long log from an earlier term takes part.
var deposedCandidate = player.Scripted{
	Inject: `
isolate leader as candidate
wait until leader other than candidate within $election as new
wait 100ms # for an entry that the candidate lacks` + electorate + comeback,
	Held: openElection,
}.On(awaitingElections(nemesis.Fault{
	Name: "deposed-candidate", Strategy: "deposed candidate",
	Summary: "partition the leader until it is replaced, then reconnect it and partition its successor in the same step",
	Details: "The former leader's log ends in entries that were never committed. " + candidacyDetails,
}))

// electNode makes a running node the leader. Some damage stays hidden in a follower's memory, and a restart repairs it.
var electNode = player.Scripted{
	Inject:  candidacy + "wait until leader other than outside within $election",
	Held:    openElection,
	Targets: "candidate",
	Vary: func(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
		if disturbed := nemesis.Without(s.Others(),
			nemesis.Without(s.Others(), s.PreviousTargets...)...); len(disturbed) > 0 {
			sc.Cast = map[string][]string{"candidate": nemesis.Shuffled(disturbed, s.Rand)[:1]}
		}
		return nil
	},
}.On(awaitingElections(nemesis.Fault{
	Name: "elect-node", Strategy: "returning leader",
	Summary: "partition the cluster so that only one follower can win the next election",
	Details: "As a follow-up in the adaptive schedule, it elects a node that the previous fault targeted.",
}))

// killVoters finds nodes that forget their vote in a crash.
//
// A forgotten vote does harm only if the voter crashes before it stores an entry of the new leader, which would remind
// it of the term, and if it then elects another node in the same term. Both leaders then have different entries with
// the same index and term, which Raft takes to be equal.
var killVoters = player.Scripted{
	Inject: candidacy + `
crash voters after fsync within $election # a node that hears from no leader syncs nothing but a vote
wait 250ms                                # the winner appends the writes of clients
isolate candidate
heal outside+voters`,
	Healing: `
start voters
wait until leader other than candidate within $election
wait 250ms`,
	Targets: "voters",
	// The former leader stays out of the second election if a majority remains without it. Its log is the longest, and
	// the entries of the first winner must lie beyond the end of the second winner's log to escape being overwritten.
	Vary: func(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
		if size := len(s.Cluster.Nodes()); size-2 > size/2 {
			sc.Inject += "\nisolate leader as old"
			sc.Healing = strings.Replace(sc.Healing, "candidate", "candidate+old", 1)
		}
		return nil
	},
}.On(nemesis.Fault{
	Name: "kill-voters", Strategy: "forgotten vote",
	Summary: "force an election, and cut the voters' power just after they vote; they restart apart from the winner",
	Details: "The voters then elect a second leader. A system that forgets votes gives both leaders the same term, and " +
		"their logs diverge.",
	Effect: nemesis.Effect{Files: faultspec.FilesUnsynced},
	Class:  nemesis.ClassOther, OnRequest: true, Halts: true, Minimum: 3, RealNodes: true, Patience: player.StepTimeout,
	Evidence: []nemesis.Evidence{nemesis.OfDeath, nemesis.OfLinks},
	Uses: []nemesis.Ability{crashfault.Config{}.Possible, nemesis.ToCut, nemesis.ToKill, nemesis.ToReportLeader,
		nemesis.ToWait},
	Systems: "any system; containers may need --disk-helper",
	Proof:   nemesis.KillProof + "; " + nemesis.CutProof,
})

// splitVote finds nodes that vote twice in a term. The voters lose the leader first, so that they no longer defend it,
// and their logs are the shortest.
var splitVote = player.Scripted{
	Inject: `
cut half from leader as voters
wait until voters lost the leader within $election
pause voters
isolate leader as old
separate all except old+voters as candidates
wait until candidates lost the leader within $election`,
	Healing: "resume voters; wait 250ms",
}.On(nemesis.Fault{
	Name: "split-vote", Strategy: "split vote",
	Summary: "partition the leader, and pause half of the nodes until the other followers campaign for their votes",
	Details: "The candidates can reach only the paused nodes, which get all vote requests at once when they resume.",
	Class:   nemesis.ClassProcess, OnRequest: true, Halts: true, Minimum: 5, RealNodes: true, Patience: player.StepTimeout,
	Evidence: []nemesis.Evidence{nemesis.OfFreezing, nemesis.OfLinks}, Takes: nemesis.ClaimEverything,
	Uses:  []nemesis.Ability{nemesis.ToFreeze, nemesis.ToCut, nemesis.ToReportLeader, nemesis.ToWait},
	Proof: nemesis.PauseProof + "; " + nemesis.CutProof,
})
