package confchange_test

import (
	"fmt"
	"log"

	"coup/raftnode/raft/confchange"
)

// A change to the voters passes through a joint configuration, in which both the old and the new voters count.
func ExampleEnter() {
	before := confchange.Configuration{
		Voters:   []confchange.NodeID{"n1", "n2", "n3"},
		Learners: []confchange.NodeID{"n4"},
	}
	joint, err := confchange.Enter(before, []confchange.Change{
		{Op: confchange.Promote, Node: "n4"},
		{Op: confchange.Remove, Node: "n1"},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("joint:", joint.Outgoing, "and", joint.Voters)
	fmt.Println("final:", confchange.Leave(joint).Members())
	// Output:
	// joint: [n1 n2 n3] and [n2 n3 n4]
	// final: [n2 n3 n4]
}
