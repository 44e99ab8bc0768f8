package main

import (
	"slices"

	"coup/checker/record"
)

// A promise describes an injected bug and the verdict that coup must reach for it.
type guarantee struct {
	lie       string // the value of LIE; empty for the correct store
	does      string // what the store does
	verdict   record.Verdict
	faults    string // the faults that expose it
	workloads string // the workloads that detect it
	others    string // why the other workloads do not; empty if all do
}

// The faults that expose the bugs. The store's first node makes all decisions, so only a follower may be partitioned.
const (
	kills = "kill-all"
	cuts  = "isolate-follower"
	none  = "none"
	// damage corrupts the files of any node.
	damage = "flip-bits,truncate-file"
	// clocks are the faults of the wall clock. Leases use the monotonic clock, whose rate must not change.
	clocks = "clock,-clock-rate,-stretch-lease"
)

// every lists all workloads that the store supports.
const every = "registers set log lock watch ephemeral append bank queue counter unique-ids mvcc retention"

// gallery lists the bugs that also work with in-memory nodes. To add one, add a row here and implement it in store or
// node.
var gallery = append([]guarantee{
	{"", "keeps all its guarantees", record.Pass, kills + "," + cuts + "," + clocks, every, ""},
	{"drops", "acknowledges one change in 20 without applying it", record.Violation, cuts, every, ""},
	{"forgets", "loses its last 20 changes when it restarts", record.Violation, kills,
		"registers set log lock watch append bank queue counter unique-ids", "sessions expire while their nodes are down"},
	{"fades", "loses data that was not written for 30 s", record.Violation, cuts, "registers watch", "the bug affects no other data"},
	{"stale", "serves reads that are 0.3 s stale on one node", record.Violation, cuts,
		"registers set log watch ephemeral append counter",
		"locks, queues and IDs are not read, and a stale bank total is still correct"},
	{"alone", "lets a partitioned node decide on its own", record.Violation, cuts, every, ""},
	{"halves", "exposes partially applied transactions", record.Violation, cuts, "append bank", "they have no transactions"},
	{"overlooks", "omits a key from one scan in 20", record.Violation, cuts, "append", "they have no scans"},
	{"doubles", "applies one change in 20 twice", record.Violation, cuts, "set log watch append bank queue counter",
		"their operations are idempotent"},
	{"reorders", "swaps the last two entries for some readers", record.Violation, cuts, "log watch queue",
		"they have no order, or are ordered by transactions"},
	{"refuses-cas", "refuses one cas in 20 although the value matched", record.Violation, cuts, "registers watch",
		"they have no cas"},
	{"renumbers", "reports revisions that decrease", record.Violation, cuts, "registers watch", "they have no revisions"},
	{"skips", "omits one change in 20 from its watch events", record.Violation, cuts, "watch", "they have no watchers"},
	{"mute", "never notifies watchers", record.Unavailable, cuts, "watch", "they have no watchers"},
	{"late", "notifies watchers of each change 10 s late", record.Unavailable, cuts, "watch", "they have no watchers"},
	{"hurries", "expires a lease 30 ms after its holder's last activity", record.Violation, cuts, "lock ephemeral",
		"they have no leases"},
	{"clings", "never expires the lease of a silent holder", record.Unavailable, cuts, "lock ephemeral",
		"they have no leases"},
	{"keeps", "keeps a lease after acknowledging its release", record.Violation, cuts, "lock ephemeral",
		"they have no leases"},
	{"refuses", "refuses every change after 100 responses", record.Unavailable, cuts, every, ""},
	{"read-only", "refuses every change after its first restart", record.Unavailable, kills, every, ""},
	{"one-refuses", "refuses everything on one node after its first restart", record.Unavailable, kills, every, ""},
	{"one-drops-a-kind", "refuses every cas and acquire on one node after 100 responses", record.Unavailable,
		none, "registers lock", "they have neither"},
	{"one-lacks-a-kind", "refuses every cas and acquire on one node", record.Inconclusive, none, "registers lock",
		"they use neither operation"},
	{"asks-n1", "has a client that sends every request to n1", record.Inconclusive, cuts, "registers set log append",
		"their reads do not identify a single write"},
	{"one-tires", "refuses everything on one node after 100 responses", record.Unavailable, none, every, ""},
}, slices.Concat(partial, misreporting, versioned)...)

// processes lists the bugs that need real processes.
var processes = []guarantee{
	{"crashes", "crashes a node every 4 s, and its parent restarts it", record.Violation, cuts, "registers", alike},
	{"kills-itself", "kills a node every 4 s with SIGKILL, and its parent restarts it", record.Inconclusive, none,
		"registers", alike},
	{"misconfigured", "panics at its first start", record.Harness, none, "registers", alike},
	{"gives-up", "cannot restart any node with its own data", record.Violation, kills, "registers", alike},
}

const alike = "the workload makes no difference"

// clocked lists the bugs that only a clock fault exposes, which in-memory nodes do not support.
var clocked = []guarantee{
	{"last-wins", "keeps the later of two changes, by the clocks of the nodes that received them",
		record.Violation, clocks, "registers watch", "they keep all changes"},
}

// powerless lists the bugs that a kill exposes only if it also discards unsynced writes.
var powerless = []guarantee{
	{"data-elsewhere", "never syncs, and keeps its data outside the data directory", record.Inconclusive, kills,
		"registers", alike},
	{"never-syncs", "never syncs its disk", record.Violation, kills, "registers set log lock watch append bank",
		"sessions expire while their nodes are down"},
}

// damaged lists the stores for testing file corruption, which in-memory nodes do not support. In both, every node has a
// copy of the data. The first is the correct one.
var damaged = []guarantee{
	{"copies", "is correct, and repairs a node's damaged files from other nodes", record.Pass, damage, "registers", alike},
	{"trusts-its-files", "treats the remains of a damaged file as complete", record.Violation, damage, "registers",
		alike},
}

// unproven lists the stores that pass if coup adds up the injections of a fault, or overlooks what one of them showed.
// They need overtime, a slow start or a second release, which the gallery's in-memory runs do not have.
var unproven = []guarantee{
	{"no-failover", "reports no leader, and serves nothing while n1 is down", record.Unavailable, "kill-leader",
		"registers", alike},
	// The first kill of a run always counts, so it takes two fault types for one of them to remain untested.
	{"recovers-slowly", "needs 30 s to restart, so later kills hit nodes that have not served",
		record.Inconclusive, kills + ",kill=all", "registers", alike},
	{"no-downgrade", "panics on the files of its next release when an upgrade is rolled back", record.Inconclusive,
		"rolling-upgrade=v2", "registers", alike},
}

var lies = slices.Concat(gallery, processes, clocked, damaged, powerless, unproven, limited, reconfigurable,
	deleting, compatible, declared)
