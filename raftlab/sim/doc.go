// Package sim is a deterministic simulator for raftnode. It simulates a cluster, including its network, disks and
// clients, in one goroutine and in virtual time. The nodes run the same replica code as the daemon, and the runner,
// workloads, faults and checkers are the ones used for real nodes.
//
// A [World] is one simulated cluster. Every random choice derives from its seed, and every message, tick, write and
// crash is an event in a single queue, so the same [Options] always produce the same run. Compare [World.TraceHash] to
// verify that. Code in this package must not depend on the wall clock, goroutine scheduling, map iteration order or a
// global random source. A [ManualCluster] is a world under manual control: nothing happens in it until the caller makes
// it happen.
//
// # Turns
//
// A process works in turns. A turn is one event, in which the process handles all its pending input. Messages sent
// before the turn's first synced write ("early" messages) leave immediately; the others leave when the turn's writes
// are durable. Until then the process accepts no more input. Missed ticks are delivered before any other input, because
// leases depend on that order.
//
// # Disks
//
// A disk consists of the contents that the process sees and a journal of writes, each with the time at which it becomes
// durable. A crash keeps the durable writes and a prefix of the others. These are the only outcomes possible for a log
// of atomic, checksummed batches.
//
// A disk may be lost permanently only if the remaining voters can still make progress, whichever of the pending
// membership changes take effect (see spare and bears). A change is pending until the leader of a later term has
// committed an entry. A node is never wiped while a request that could add it is outstanding.
//
// # Checks
//
// Invariants are checked against the durable state (see surface), not against what the process believes. A node is
// checked when the effects of its turn become visible: at the end of a turn without writes; otherwise when the writes
// are durable, and also before its early messages leave. A node that forms a quorum by itself can commit and compact in
// one turn, so its earlier writes are made durable first.
//
// After healing, the cluster's membership is defined by the leader of the highest term that has committed an entry in
// that term. The highest term alone is not enough: a removed voter that never learned of its removal may be in a later
// term by itself.
//
// The values of a key are recorded when the first node is observed to apply each entry. If that node crashed before it
// was observed and left a snapshot, the values covered by the snapshot are unknown and are not checked.
//
// An eclipse isolates the leader from its peers but not from clients. It needs a pause in writes, because a voter that
// is missing entries cannot be elected.
//
// In comments, "thesis" refers to Ongaro's Raft dissertation and "paper" to the Raft paper. Names such as I16 and L2
// identify the safety and liveness rules of package rules.
package sim
