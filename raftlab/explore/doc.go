// Package explore tries all schedules of a small Raft cluster, and finds the shortest one that breaks an invariant.
// It runs the real Raft core, breadth first, through every order of timeouts, deliveries, losses, duplicates, crashes
// around a write, requests and changes of members, each as often as the bounds allow. After every step it checks all
// invariants of raftnode/raft/invariant.
//
// What a node does depends on its own state and on what happens to it, and on nothing else. So each pair of the two is
// played on the core once, and remembered; a step of the cluster is then a look-up. See node.go.
//
// Not every schedule is played, but one of each kind that differ in nothing that matters:
//
//   - States are told apart by a hash in which nodes that began alike are interchangeable; state.go.
//   - Two steps of different nodes that do not need each other are tried in one order only; order.go.
//   - There are no clocks. Any timeout may end at any moment, and no follower defends its leader. So what rests on
//     clocks, such as leases, is not explored: the simulator does that.
//   - A lost message is one that never arrives. A crash and the restart after it are one step: a node that is down is
//     one to which nothing arrives.
//   - The pre-votes of a timeout are asked and answered in the same step.
//   - What only says to an outdated message that it is outdated is not delivered.
package explore
