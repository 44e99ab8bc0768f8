package nemesis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"coup/cluster"
	"coup/nemesis/liveness"
)

// FloodLeader is the name of the fault that makes a leader's log diverge past its successor's snapshot.
const FloodLeader = "flood-leader"

var floodLeader = Fault{
	Name: FloodLeader, Strategy: "divergent log",
	Summary: "partition the leader and send it hundreds of writes, then reconnect it and partition a minority of the others",
	Details: "Its successor first gets enough writes for a snapshot. The majority, which then needs the former leader, must " +
		"acknowledge a write and catch up.",
	Class: ClassNetwork, KeepsQuorum: true, OnRequest: true, Minimum: 3, RealNodes: true,
	Uses: []Ability{ToCut, toReportLeader, toWait}, Takes: ClaimEverything, Proof: stepProof, Patience: 2 * time.Minute,
	Do: installFlood,
}

// snapshotDelay is how long the successor gets to take a snapshot, since many systems check with a timer.
const snapshotDelay = 4 * time.Second

func installFlood(ctx context.Context, s *Scene) (Installed, Outcome) {
	nodes := IDs(s.Cluster)
	writer, writes := s.View.(liveness.Writer)
	switch {
	case !s.canTestLiveness():
		return nil, Skipped(errors.New("coup cannot watch the clients"))
	case !writes || !writer.CanFlood():
		return nil, Skipped(errors.New("it needs the workload registers, with values of up to 1 KiB"))
	case !s.usesConsensus(ctx):
		return nil, Skipped(errors.New("the nodes report no term, or depend on a coordinator"))
	}
	if err := s.expectProgress(ctx, nodes); err != nil {
		return nil, Skipped(fmt.Errorf("the cluster has not recovered: %w", err))
	}
	former := []string{s.Leader}
	followers := Shuffled(s.others(), s.Rand)
	begun := time.Now()

	// The proof of a partition takes so long that the leader may step down meanwhile.
	var flood sync.WaitGroup
	defer flood.Wait()
	var accepted int
	partition := &Partition{Executor: Executor{s.Cluster}, Network: s.Cluster.(cluster.Partitioner), Nodes: nodes,
		Targets: former, Links: isolated(nodes, former)}
	partition.afterCut = sync.OnceFunc(func() {
		flood.Go(func() { accepted = writer.Flood(ctx, s.Leader) })
	})
	probes, err := partition.Become(ctx, partition.Links)
	outcome := Outcome{Result: ResultInstalled, Targets: former, Links: partition.Links, Probes: probes}
	if err != nil {
		return partition, outcome.Unless(err)
	}
	successor := s.AwaitLeaderOtherThan(ctx, ElectionWait+cluster.TraitsOf(s.Cluster).Failover, s.Leader)
	if successor == "" {
		outcome.Notes = []string{FloodLeader + " only partitioned the leader, because no successor was elected in time."}
		return partition, outcome
	}
	flood.Wait()
	// Too few writes bring no snapshot, and too many outgrow a flood of which only a part has reached the log.
	eighths := []int{5, 5, 3}[s.Rand.IntN(3)]
	s.fillLog(ctx, writer, successor, accepted*eighths/8)

	down := Without(followers, successor)[:(len(nodes)-1)/2]
	connected := Without(nodes, down...)
	links := Between(down, connected)
	partition.Targets = down
	partition.Links = append(partition.Links, minus(links, partition.Links)...)
	probes, err = partition.Become(ctx, links)
	outcome.Targets, outcome.Links, outcome.Probes = down, links, probes // the cut that holds from now on
	if err != nil {
		return partition, outcome.Unless(err)
	}
	test := livenessTest{scene: s, connected: connected, grace: time.Since(begun),
		situation: situation(down, leaderPartitioned, connected) + ", after " + s.Leader + " had been flooded with writes"}
	if err := test.requireProgress(ctx, nodes); err != nil && !errors.Is(err, errMissed) {
		outcome.Notes = []string{fmt.Sprintf("A test of %s did not complete: %s.", FloodLeader, describe(err))}
	}
	return partition, outcome
}

// fillLog gives a leader some writes, and time for a snapshot. The clients rest meanwhile, or its log could outgrow the
// flooded one.
func (s *Scene) fillLog(ctx context.Context, writer liveness.Writer, leader string, writes int) {
	if clients, controls := s.View.(WorkloadController); controls {
		if resume := clients.StopClients(ctx); resume != nil {
			defer resume()
		}
	}
	writer.Fill(ctx, leader, writes)
	Pause(ctx, snapshotDelay)
}
