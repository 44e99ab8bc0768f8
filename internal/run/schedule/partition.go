package schedule

import (
	"time"

	"coup/checker"
	"coup/nemesis/strategy"
)

const (
	// longPartition outlasts the usual keepalive timeouts, so that nodes close their connections and open new ones.
	longPartition = 15 * time.Second
)

// longPartitionStrategies returns the strategy for long partitions, if the run has the time and three nodes.
func longPartitionStrategies(spec Spec) []strategy.Strategy {
	if spec.Duration < LongRun || spec.Nodes < 3 {
		return nil
	}
	return []strategy.Strategy{{
		Name: "long partition", Share: 90, Length: longPartition, Opening: -1,
		// The leader collects entries that it must discard. The follower may fall so far behind that it needs a
		// snapshot, and unlike a node that was killed, it still has its clients when that arrives.
		First: []move{{Fault: "isolate-leader", Load: strategy.Focus}, {Fault: "isolate-follower"}},
		Episode: func(d dice, first move) []move {
			// TCP backs off, so a connection may stay silent for as long again. That must not count as an outage.
			first.Hold = hold{AtLeast: longPartition + d.Failover + d.UpTo(checker.MaxGap-longPartition), Writes: 1}
			return []move{first}
		},
	}}
}
