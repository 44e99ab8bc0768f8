// Package sim simulates a whole cluster, with its network, disks and clients, in one goroutine under virtual time. It
// runs the same replica as the daemon. Everything random comes from one seed, and every message, tick, write and
// crash is an event of one queue. So the same seed always gives the same run; TraceHash tells.
//
// The runner's loop, workloads, faults and checkers are those for real nodes.
//
//   - Determinism. Everything depends on Options alone: no clock, goroutine, unordered map or global random source.
//   - A turn of a process handles all that waits, and is one event. Early messages leave before its first write, the
//     others when its writes are durable. Until then it takes no more work. Missed ticks come first, because leases
//     rely on that.
//   - A disk is what the process sees, and a journal of writes with the time at which each is durable. A crash keeps
//     the durable writes and the first few of the others. That is all that a log of atomic, checksummed batches can
//     show.
//   - Invariants use what is durable now (surface), not what the process believes. A node is checked when its turn
//     becomes visible: at the end of a turn without writes, at the flush of one with writes, and before that for its
//     early messages. A node that is a quorum by itself may commit and compact in one turn, so its earlier writes
//     become durable first.
//   - Lost disks (spare, bears). A disk may be lost for good only if the remaining voters can still make progress,
//     whichever pending changes of members take effect. A change is pending until a leader of a later term has
//     committed an entry. No node is wiped while a request that may add it is open.
//   - After healing, the cluster is the leader of the latest term that has committed an entry in it. A removed voter
//     that never learned of its removal may be alone in a later term.
//   - Values of a key are noted when the first node is seen to apply an entry. If that node died unseen and left a
//     snapshot, the values that it covers are unknown, and not judged.
//   - Eclipses need a pause in writes: a voter that misses entries is not elected.
package sim
