package raftstate_test

import (
	"fmt"
	"time"

	"coup/checker/raftstate"
	"coup/checker/record"
)

// A node may vote for another candidate in a later term, but not in the same term.
func ExampleVotes() {
	for _, term := range []uint64{8, 7} {
		finding := raftstate.Votes([]record.Observation{
			{Node: "n1", Role: "follower", Term: 7, Vote: "n2", Asked: 1 * time.Second, Time: 2 * time.Second},
			{Node: "n1", Role: "follower", Term: term, Vote: "n3", Asked: 3 * time.Second, Time: 4 * time.Second},
		})
		fmt.Printf("votes in terms 7 and %d: violation %t\n", term, len(finding.Broken) > 0)
	}
	// Output:
	// votes in terms 7 and 8: violation false
	// votes in terms 7 and 7: violation true
}
