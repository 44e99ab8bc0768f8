// Package explore is a bounded model checker for raftnode's Raft core. It finds the shortest schedule that violates an
// invariant in a small cluster.
//
// [Run] performs a breadth-first search over every ordering of timeouts, message deliveries, losses and duplicates,
// crashes around writes, client requests and membership changes, up to the given [Bounds]. It runs the real Raft core,
// and checks all invariants of raftnode/raft/invariant after every step.
//
// A node's behavior depends only on its own state and on the event that it receives. Each pair of state and event is
// therefore executed on the core once and memoized, which makes a step of the cluster a table lookup; see node.go.
//
// The search visits only one of each set of equivalent schedules, and simplifies the model as follows:
//
//   - Symmetry reduction: states are compared by a hash in which nodes with the same initial role are interchangeable;
//     see state.go.
//   - Partial-order reduction: independent steps of different nodes are tried in only one order; see order.go.
//   - There are no clocks. Any timeout can fire at any moment, and a follower does not reject a candidate because it
//     recently heard from a leader. Behavior that depends on clocks, such as leases, is left to the simulator.
//   - A lost message is simply one that is never delivered. A crash and the following restart are one step, since a
//     node that is down is equivalent to one that receives nothing.
//   - The pre-vote requests of a timeout are sent and answered within the same step.
//   - A message from an earlier term is not delivered if its only effect would be a rejection.
package explore
