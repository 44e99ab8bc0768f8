package nemesis

import (
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
)

// These faults are also used as parts of other faults and recipes.
var (
	KillLeader = Killing.describe(Fault{Name: "kill-leader", Do: killLeader, Role: Role{RoleLeader, "killed"},
		KeepsQuorum: true, Preferred: true, Minimum: 3, Summary: "kill the leader with SIGKILL; it restarts later"})
	IsolateLeader = Isolating.to(theLeader, Fault{Name: "isolate-leader", Role: Role{RoleLeader, "isolated"},
		KeepsQuorum: true, Minimum: 3, Summary: "partition the leader from all other nodes"})
	PauseLeader = Freezing.to(theLeader, Fault{Name: "pause-leader", Role: Role{RoleLeader, "paused"}, KeepsQuorum: true,
		Minimum: 3, Summary: "pause the leader's process; it resumes later"})
	Split = split(nil)
)

// faults lists the generic process, network, disk and clock faults, in the order in which they are shown to users. To
// add a fault, add an entry here and implement it in its own file. A fault that is specific to one system belongs in
// that system's package.
var faults = []Fault{
	KillLeader, IsolateLeader, Split,
	cut(inOneDirection, Fault{Name: "one-way", Role: Role{RoleLeader, "partly isolated"}, KeepsQuorum: true,
		Summary: "block the leader's links to all or most nodes, in one direction only"}),
	PauseLeader,
	Killing.to(everyNode, Fault{Name: "kill-all", Minimum: 1,
		Summary: "kill all nodes at once; they restart later",
		Details: "If the nodes run on coup's file system, they lose unsynced data, as in a power failure. Otherwise, only " +
			"raftnode loses unsynced data; for other systems, the kernel keeps everything that was written."}),
	crashBridge,

	Isolating.to(aFollower, Fault{Name: "isolate-follower", Role: Role{RoleFollower, "isolated"}, KeepsQuorum: true,
		Minimum: 3, Summary: "partition a follower from all other nodes"}),
	cut(bridged, Fault{Name: "bridge", Affects: SomeTargets, KeepsQuorum: true,
		Summary: "partition the cluster into two halves joined by a single node, which is initially a follower"}),
	cut(ring, Fault{
		Name: "majorities-ring", KeepsQuorum: true, Minimum: 4, // on a ring of three, every node is a neighbor of all others
		Summary: "connect each node only to its neighbors on a ring, so that every node sees a different majority",
	}),
	cut(atRandom, Fault{Name: "grudges",
		Summary: "block half of the links at random, each in one direction; a majority may not remain"}),
	flapping, swizzle, leaderChurn,

	degradation{
		of: cluster.Degradation{Kind: cluster.Loss, Share: 0.2}, parameter: Shares(0.01, 0.9), quorum: atMostOneFifth,
	}.on(Fault{
		Name: "loss", Summary: "drop a fraction of the packets between nodes", Proof: lossProof,
		Details: "nftables drops the packets at the receiver (`numgen random`).",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Duplicate, Share: 0.2}, parameter: Shares(0.01, 1), quorum: always,
	}.on(Fault{
		Name: "duplicate", Summary: "deliver a fraction of the packets twice",
		Proof:   "the fraction of test datagrams that arrive twice on each link",
		Details: "nftables duplicates the packets at the sender (`dup`).",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Corrupt, Share: 0.1}, parameter: Shares(0.01, 0.9), quorum: atMostOneFifth,
	}.on(Fault{
		Name: "corrupt", Summary: "corrupt a fraction of the packets, so that the receiver drops them",
		Details: "nftables changes a byte of the IP header at the receiver's interface, before the kernel verifies the " +
			"checksum. Corruption at any later point could reach the process, because virtual interfaces skip checksums.",
		Proof: lossProof + ", and a matching count of checksum errors in the receiver's kernel",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Limit, Rate: 100}, parameter: packetRate, quorum: never,
	}.on(Fault{
		Name: "rate", Summary: "limit the packet rate to less than a busy cluster needs, and drop the " +
			"excess", Proof: rateProof,
		Details: "nftables drops the packets at the receiver (`limit`).",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Limit, Rate: 10}, parameter: packetRate, quorum: never,
	}.on(Fault{
		Name:    "slow",
		Summary: "allow only a few packets per second: connections stay open, but almost no data arrives",
		Proof:   rateProof,
		Details: "As `rate`.",
	}),
	degradation{
		of: cluster.Degradation{Kind: cluster.Delay, Delay: 50 * time.Millisecond}, parameter: Delays(minDelay, maxDelay),
		quorum: func(d cluster.Degradation) bool { return d.Delay <= 100*time.Millisecond },
	}.on(Fault{
		Name: "delay", Summary: "delay all packets by varying amounts", Details: netemQueue,
		Proof: "the median latency of test datagrams",
	}),
	degradation{
		of:        cluster.Degradation{Kind: cluster.Reorder, Share: 0.2, Delay: 20 * time.Millisecond},
		parameter: Shares(0.01, 0.9),
		quorum:    always,
	}.on(Fault{
		Name: "reorder", Summary: "delay a fraction of the packets, so that later packets overtake them", Details: netemQueue,
		Proof: "the fraction of test datagrams that are reordered on each link",
	}),
	degradation{parameter: openConnections, quorum: always, one: true}.on(Fault{
		Name:    "half-open",
		Summary: "refuse new connections of one node; its existing connections either go silent or keep working",
		Details: "nftables resets or drops packets based on their TCP " +
			"flags.", Proof: "the behavior of an existing connection " +
			"and of a new one",
	}),

	killStarting, killNode, killAllSyncing, killIsolatedLeader, pauseIsolatedLeader, staleCandidate, deposedCandidate,
	isolateMinority, floodLeader, electNode, killVoters, splitVote, stallLeader, stallPoint, killAllStalled,
	lateAfterElection, lateAfterRestart, lateAfterSnapshot, lateAfterReconfig, loseResponse, resetConnection,
	stopping(theLeader, Fault{Name: "stop-leader", Role: Role{RoleLeader, "stopped"},
		Summary: "stop the leader with SIGTERM; it restarts later"}),
	stopping(inTurn, Fault{Name: "rolling-restart",
		Summary: "stop and restart the nodes in turn with SIGTERM; each catches up before the next is stopped"}),

	Killing.at("kill", nil), Freezing.at("pause", nil), Isolating.at("isolate", nil), rebooting.at("reboot", nil),
	slowDisk, noSpace, stopTime,

	DiskFault{Draw: slowSyncs}.On(Fault{Name: "slow-fsync", Strategy: "slow disk", Uses: []Ability{toSlowSyncs},
		Effect:  Effect{Files: faultspec.FilesDelayed},
		Summary: "delay every fsync on one node by 20 to 220 ms, or until the fault is healed"}),
	DiskFault{Draw: only(cluster.DiskFaults{SyncFails: true}), Ends: "injected: fsync"}.On(Fault{
		Name: "fail-fsync", Strategy: "disk error",
		Effect:  mayExit(faultspec.FilesFailedCall),
		Summary: "fail every fsync on one node with EIO; the node exits or is killed, and restarts later",
		Details: "Data that the failed fsync should have persisted is lost if the node runs on, even if a later fsync " +
			"succeeds.",
	}),
	DiskFault{Draw: only(cluster.DiskFaults{WriteFails: true}), Ends: "injected: write"}.On(Fault{
		Name: "fail-write", Strategy: "disk error",
		Effect:  mayExit(faultspec.FilesRefused),
		Summary: "fail every write and file creation on one node with EIO; the node exits or is killed, and restarts later",
	}),
	DiskFault{Draw: nearlyFullDisk, Ends: "no space left on device"}.On(Fault{
		Name: "full-disk", Strategy: "disk error",
		Effect:  mayExit(faultspec.FilesRefused),
		Summary: "fill one node's disk (ENOSPC); the node exits or is killed, and restarts later with free space",
		Details: "The disk accepts up to 8 KiB more. The last write is partial.",
	}),
	tornWrite(""),

	clock{draw: aJump, parameter: jumpOfClock}.on(Fault{
		Name: "jump-clock", Strategy: "clock",
		Summary: "make one node's clock jump once, forward or backward, by up to 20 s",
		Details: "A node measures time in ticks, and its tick count never decreases. After a backward jump, no time passes " +
			"for the node until its clock returns to its previous value.",
	}),
	clock{draw: backAndForth}.on(Fault{
		Name: "strobe-clock", Strategy: "clock",
		Summary: "make one node's clock jump back and forth by up to 3 s, every 30 to 430 ms",
		Details: "Because its tick count never decreases, the node sees one forward jump, after which time advances in " +
			"bursts.",
	}),
	clock{draw: aRate, parameter: rateOfClock}.on(Fault{Name: "clock-rate",
		Summary: "make one node's clock run up to ten times faster or slower"}),
	stretchLease(10), rewindLeader,
	corruptingAtRest(flippedBits,
		Fault{Name: "flip-bits", Summary: "kill one node, flip up to eight bits in one of its files, and restart it"}),
	corruptingAtRest(truncation,
		Fault{Name: "truncate-file", Summary: "kill one node, truncate one of its files, and restart it"}),
	oldCopy, upgradeTo(""), tornJoin, crashPointSearch,
	powerOff.to(everyNode, Fault{Name: "power-off", Minimum: 1, OnRequest: true, Leaderless: true,
		Strategy: "clean shutdown",
		Summary:  "stop all nodes with SIGTERM, and cut their power after they exit; they restart later",
		Details:  "This fault finds programs that do not sync the data that they write during shutdown."}),

	changing(newVoters, false, Fault{Name: "grow", Minimum: 1, Uses: []Ability{RoomForOne},
		Summary: "add one or two new nodes as voters in one step, or as learners first; they are removed later"}),
	changing(fewerVoters, false, Fault{Name: "shrink", Minimum: 3,
		Summary: "remove up to all but one of the voters in one step; they keep running, and rejoin later with their data"}),
	changing(anotherVoter, false, Fault{Name: "swap", Minimum: 2, Uses: []Ability{RoomForOne},
		Summary: "replace a voter with a new node in one step; the change is reverted later"}),
	changing(removeLeader, true, Fault{Name: "remove-leader", Role: Role{RoleLeader, "removed"}, Minimum: 3,
		Summary: "make the leader remove itself; it keeps running, and rejoins later"}),
	changing(emptyDisk, false, Fault{Name: "replace", Minimum: 3,
		Summary: "kill a node, remove it and wipe its disk; it rejoins later under the same name"}),
	changing(removeAndReadd, true, Fault{Name: "readd", Role: Role{RoleFollower, "removed"}, Minimum: 3,
		Summary: "repeatedly remove a follower and add it back with its data"}),
	concurrentReconfig, changeRoles, scriptPlayer{generates: true}.fault(), scriptPlayer{}.fault(),

	deletePod, evictPod, partitionControlPlane, isolatePod, killOperator,
}

// every lists the generic faults, followed by those of registered products. It has no fault@event variants.
var every = slices.Clone(faults)

// Every returns all known faults, generic ones first, without their fault@event variants.
func Every() []Fault { return slices.Clone(every) }

// Where returns the known faults for which has returns true, in the order of [Every].
func Where(has func(Fault) bool) []Fault {
	matching := []Fault{}
	for _, f := range every {
		if has(f) {
			matching = append(matching, f)
		}
	}
	return matching
}

// All returns the faults in the group "all" that also work in the simulator.
func All() []Fault { return Where(func(f Fault) bool { return f.inAll() && !f.RealNodes }) }

// GroupsOf returns the sorted names of all groups that select the fault.
func GroupsOf(f Fault) []string {
	names := slices.Clone(f.Groups)
	if f.inAll() {
		names = append(names, "all")
	}
	if f.inDefault() {
		names = append(names, Default)
	}
	if strings.HasSuffix(f.Name, "-leader") && !f.OnRequest {
		names = append(names, "leader")
	}
	slices.Sort(names)
	return names
}

// Groups returns the sorted names of all groups.
func Groups() (names []string) {
	for _, f := range every {
		names = append(names, GroupsOf(f)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsGroup reports whether word is the name of a group.
func IsGroup(word string) bool { return slices.Contains(Groups(), word) }

// Parse is like Choose, but returns only the selected faults, without background faults.
func Parse(list string, own ...Fault) ([]Fault, error) {
	s, err := Choose(list, own...)
	return s.faults, err
}

// words returns the names that Parse accepts: the faults, followed by the groups and "none".
func words() []string {
	more := slices.Concat(Groups(), []string{"none"})
	slices.Sort(more)
	return append(Names(every), more...)
}
