package main

import (
	"slices"

	"coup/checker"
)

// A promise describes an injected bug and the verdict that coup must reach for it.
type promise struct {
	lie       string // the value of LIE; empty for the correct store
	does      string // what the store does
	verdict   checker.Verdict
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
const every = "registers set log lock watch ephemeral append bank queue counter unique-ids"

// gallery lists the bugs that also work with in-memory nodes. To add one, add a row here and implement it in store or
// node.
var gallery = append([]promise{
	{"", "keeps all its promises", checker.Pass, kills + "," + cuts + "," + clocks, every, ""},
	{"drops", "acknowledges one change in 20, and does not make it", checker.Violation, cuts, every, ""},
	{"forgets", "loses its last 20 changes with a restart", checker.Violation, kills,
		"registers set log lock watch append bank queue counter unique-ids", "sessions end while their nodes are dead"},
	{"fades", "loses what nobody wrote for 30 s", checker.Violation, cuts, "registers watch", "it keeps all else"},
	{"stale", "answers reads as of 0.3 s ago, on one node", checker.Violation, cuts,
		"registers set log watch ephemeral append counter",
		"nobody reads a lock, a queue or IDs, and each moment's total of a bank is right"},
	{"alone", "has a node that is cut off decide by itself", checker.Violation, cuts, every, ""},
	{"halves", "shows transactions half done", checker.Violation, cuts, "append bank", "they have no transactions"},
	{"overlooks", "leaves a key out of one search in 20", checker.Violation, cuts, "append", "nobody searches"},
	{"doubles", "makes one change in 20 twice", checker.Violation, cuts, "set log watch append bank queue counter",
		"what is done twice there is as if done once"},
	{"reorders", "swaps the last two entries for some readers", checker.Violation, cuts, "log watch queue",
		"order means nothing there, or is that of transactions"},
	{"refuses-cas", "refuses one cas in 20 that found what it expected", checker.Violation, cuts, "registers watch",
		"they have no cas"},
	{"renumbers", "tells revisions that go back", checker.Violation, cuts, "registers watch", "they have no revisions"},
	{"skips", "leaves out one change in 20 of what it tells watchers", checker.Violation, cuts, "watch", "nobody watches"},
	{"mute", "tells watchers nothing", checker.Unavailable, cuts, "watch", "nobody watches"},
	{"late", "tells watchers each change 10 s late", checker.Unavailable, cuts, "watch", "nobody watches"},
	{"hurries", "ends a lease 30 ms after the last sign of its holder", checker.Violation, cuts, "lock ephemeral",
		"they have no leases"},
	{"clings", "never ends the lease of a holder that is silent", checker.Unavailable, cuts, "lock ephemeral",
		"they have no leases"},
	{"keeps", "goes on holding what was given back with success", checker.Violation, cuts, "lock ephemeral",
		"they have no leases"},
	{"refuses", "refuses every change", checker.Unavailable, cuts, every, ""},
	{"read-only", "refuses every change after its first restart", checker.Unavailable, kills, every, ""},
	{"one-refuses", "refuses everything on one node after its first restart", checker.Unavailable, kills, every, ""},
	{"one-drops-a-kind", "refuses every cas and acquire on one node that has answered 100 times", checker.Unavailable,
		none, "registers lock", "they have neither"},
	{"one-lacks-a-kind", "refuses every cas and acquire on one node", checker.Inconclusive, none, "registers lock",
		"they have neither"},
	{"asks-n1", "has a client that sends every request to n1", checker.Inconclusive, cuts, "registers set log append",
		"their reads do not name one write"},
	{"one-tires", "refuses everything on one node that has answered 100 times", checker.Unavailable, none, every, ""},
}, partial...)

// processes lists the bugs that need real processes.
var processes = []promise{
	{"crashes", "ends a node every 4 s, whose parent starts it again", checker.Violation, cuts, "registers", alike},
	{"kills-itself", "kills a node every 4 s with SIGKILL, whose parent starts it again", checker.Inconclusive, none,
		"registers", alike},
	{"misconfigured", "panics at its first start", checker.Harness, none, "registers", alike},
	{"gives-up", "starts no node again with its own data", checker.Violation, kills, "registers", alike},
}

const alike = "all see the same"

// clocked lists the bugs that only a clock fault exposes, which in-memory nodes do not support.
var clocked = []promise{
	{"last-wins", "keeps of two changes the one of the later time, by the clocks of the nodes that were asked",
		checker.Violation, clocks, "registers watch", "they keep all changes"},
}

// powerless lists the bugs that a kill exposes only if it also discards unsynced writes.
var powerless = []promise{
	{"data-elsewhere", "never syncs, and keeps its data outside the data directory", checker.Inconclusive, kills,
		"registers", alike},
	{"never-syncs", "never syncs its disk", checker.Violation, kills, "registers set log lock watch append bank",
		"sessions end while their nodes are dead"},
}

// damaged lists the stores for testing file corruption, which in-memory nodes do not support. In both, every node has a
// copy of the data. The first is the correct one.
var damaged = []promise{
	{"copies", "is right, and takes from others what a node's damaged files lack", checker.Pass, damage, "registers", alike},
	{"trusts-its-files", "takes what is left of a damaged file for all there was", checker.Violation, damage, "registers",
		alike},
}

var lies = slices.Concat(gallery, processes, clocked, damaged, powerless)
