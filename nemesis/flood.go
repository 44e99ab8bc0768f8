package nemesis

import (
	"context"
	"errors"
	"fmt"

	"coup/cluster"
)

// FloodLeader is the name of the fault that makes a leader's log diverge past its successor's snapshot.
const FloodLeader = "flood-leader"

// floodScript takes the time limit of the election.
const floodScript = `
isolate leader as old
flood old
wait until leader other than old within %v as new
stop clients # or the successor's log could outgrow the flooded one
fill new
wait 4s      # many systems take their snapshots on a timer
start clients
partition minority
heal old
require catch-up`

var floodLeader = scriptedPartition{fmt.Sprintf(floodScript, electionWait), composeFlood}.on(Fault{
	Name: FloodLeader, Strategy: "divergent log",
	Summary: "partition the leader and send it hundreds of writes, then reconnect it and partition a minority of the others",
	Details: "Its successor first gets enough writes for a snapshot. The majority, which then needs the former leader, must " +
		"acknowledge a write and catch up.",
})

func composeFlood(ctx context.Context, s *Scene) (string, error) {
	if _, err := s.writer(); err != nil {
		return "", err
	}
	if !s.usesConsensus(ctx) {
		return "", errors.New("the nodes report no term, or depend on a coordinator")
	}
	return fmt.Sprintf(floodScript, electionWait+cluster.TraitsOf(s.Cluster).Failover), nil
}
