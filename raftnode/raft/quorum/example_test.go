package quorum_test

import (
	"fmt"

	"coup/raftnode/raft/quorum"
)

// While n4 replaces n1, an entry is committed only once a majority of both the old and the new voters has it.
func ExampleJoint_Committed() {
	match := map[quorum.NodeID]uint64{"n1": 9, "n2": 9, "n3": 5, "n4": 3}
	reached := func(id quorum.NodeID) uint64 { return match[id] }

	incoming, outgoing := quorum.NewMajority("n2", "n3", "n4"), quorum.NewMajority("n1", "n2", "n3")
	fmt.Println("old:", outgoing.Committed(reached))
	fmt.Println("new:", incoming.Committed(reached))
	fmt.Println("joint:", quorum.Joint{incoming, outgoing}.Committed(reached))
	// Output:
	// old: 9
	// new: 5
	// joint: 5
}
