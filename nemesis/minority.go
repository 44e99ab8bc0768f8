package nemesis

import (
	"context"
	"fmt"
	"strings"
	"time"

	"coup/cluster"
)

// IsolateMinority is the name of the fault that tests a majority before the others return.
const IsolateMinority = "isolate-minority"

var isolateMinority = scriptedPartition{minorityScript(longestLag / 2), composeMinority}.on(Fault{
	Name: IsolateMinority, Strategy: "bare majority",
	Summary: "let a follower lag, then reconnect it and partition the largest minority that includes the leader",
	Details: "Before the partition ends, the majority must acknowledge a write, and all of its nodes must catch up.",
})

// longestLag is shorter than the time after which systems that reconfigure themselves expel a member.
const longestLag = 800 * time.Millisecond

// minorityScript returns the script in which a follower lags for a time, which may be 0.
func minorityScript(lag time.Duration) string {
	partition := "partition leader+minority"
	if lag > 0 {
		partition = fmt.Sprintf("isolate follower as lagging; wait %v; %s; heal lagging", lag, partition)
	}
	return fmt.Sprintf("%s; require catch-up; at %v; require write", partition, lag+silenceTime)
}

func composeMinority(ctx context.Context, s *Scene) (string, error) {
	if !s.usesConsensus(ctx) {
		return minorityScript(0), nil
	}
	return minorityScript(DrawTime(s.Rand, longestLag/4, longestLag)), nil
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
