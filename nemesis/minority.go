package nemesis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis/internal/roles"
)

// IsolateMinority is the name of the fault that tests a majority before the others return.
const IsolateMinority = "isolate-minority"

var isolateMinority = Fault{
	Name: IsolateMinority, Strategy: "bare majority",
	Summary: "let a follower lag, then reconnect it and partition the largest minority that includes the leader",
	Details: "Before the partition ends, the majority must acknowledge a write, and all of its nodes must catch up.",
	Class:   ClassNetwork, KeepsQuorum: true, OnRequest: true, Minimum: 3, RealNodes: true,
	Uses: []Ability{ToCut, toReportLeader, toWait}, Takes: ClaimEverything, Proof: stepProof, Patience: 2 * time.Minute,
	Do: installMinority,
}

// longestLag is shorter than the time after which systems that reconfigure themselves expel a member.
const longestLag = 800 * time.Millisecond

func installMinority(ctx context.Context, s *Scene) (Installed, Outcome) {
	nodes := IDs(s.Cluster)
	if !s.canTestLiveness() {
		return nil, Skipped(errors.New("coup cannot watch the clients"))
	}
	if err := s.expectProgress(ctx, nodes); err != nil {
		return nil, Skipped(fmt.Errorf("the cluster has not recovered: %w", err))
	}
	model := roles.New(nodes, nil, membership.Config{Voters: nodes}, roles.Abilities{})
	victim := aFollower(s)
	down := model.Minority(s.Rand, s.Leader, victim[0])
	connected := Without(nodes, down...)
	links := Between(down, connected)
	first, targets := links, down
	if s.usesConsensus(ctx) {
		first, targets = isolated(nodes, victim), victim
	}
	begun := time.Now()
	partition, outcome := CutLinks(ctx, s.Cluster, targets, first)
	if outcome.Result == ResultInstalled && targets[0] == victim[0] {
		Pause(ctx, DrawTime(s.Rand, longestLag/4, longestLag))
		partition.Targets, partition.Links = down, append(partition.Links, minus(links, partition.Links)...)
		probes, err := partition.Become(ctx, links)
		outcome.Targets, outcome.Links, outcome.Probes = down, links, probes // the cut that holds from now on
		outcome = outcome.Unless(err)
	}
	if outcome.Result != ResultInstalled {
		return partition, outcome
	}
	test := livenessTest{scene: s, connected: connected, grace: time.Since(begun),
		situation: situation(down, leaderPartitioned, connected)}
	downSince := time.Now()
	err := test.requireProgress(ctx, nodes)
	if err == nil {
		err = test.requireLastingService(ctx, downSince)
	}
	if err != nil && !errors.Is(err, errMissed) {
		outcome.Notes = []string{fmt.Sprintf("A test of %s did not complete: %s.", IsolateMinority, describe(err))}
	}
	return partition, outcome
}

// usesConsensus reports whether the system has terms and no coordinator. The quorum of any other may shrink to the
// nodes that keep up.
func (s *Scene) usesConsensus(ctx context.Context) bool {
	status, _ := s.Status(ctx, s.Leader)
	return status.Term > 0 && len(cluster.TraitsOf(s.Cluster).Services) == 0
}

// situation describes a test in which some nodes are down in the way that kind names.
func situation(down []string, kind string, connected []string) string {
	if len(down) == 0 {
		return "all nodes were connected"
	}
	return fmt.Sprintf("%s stayed connected, with %s %s", strings.Join(connected, " "), strings.Join(down, " "), kind)
}
