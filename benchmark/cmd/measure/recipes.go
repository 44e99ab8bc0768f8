package main

import "coup/benchmark/node"

// recipes has, for each bug, a list of faults that exposes it under a fixed schedule. That shows that the bug is real,
// whether or not the default run finds it. The correct node gets a sample of them.
var recipes = map[node.Bug]string{
	"": "kill-all,isolate-leader,torn-write,stale-candidate,late-after-election,lose-response,stall-leader",

	node.SyncOnTimer:            "kill-all-syncing",
	node.FollowerAcksBeforeSync: "kill-all-syncing",
	node.SyncErrorIgnored:       "fail-fsync",

	node.SnapshotNotSynced:        "kill-all",
	node.SnapshotNotApplied:       "kill-node",
	node.SnapshotMerged:           "kill-node",
	node.SnapshotIndexAhead:       "kill-node,kill-all",
	node.ReceivedSnapshotNotSaved: "kill@log installed the leader",
	node.CompactBeforeSnapshot:    "kill@create *.snap.tmp=load",

	node.TornTailFatal:            "torn-write=wal",
	node.TornTailKept:             "torn-write=wal,kill-node",
	node.OverwrittenEntriesReturn: "kill-isolated-leader,kill-all",
	node.ReplayUncommitted:        "kill-isolated-leader",
	node.BootstrapNotAtomic:       "kill@create *.snap.tmp=first-start",

	node.VoteIgnoresLogTerm:  "deposed-candidate",
	node.VoteIgnoresLogIndex: "stale-candidate",
	node.VoteNotPersisted:    "kill-voters",

	node.LeaderReadUnconfirmed: "pause-isolated-leader",
	node.NewLeaderReadsEarly:   "kill-all",
	node.FollowerReadsEarly:    "isolate-follower",
	node.ReadBeforeRecovery:    "kill-node",
	node.ReadDuringRestore:     "kill-node",

	node.LeaseTooLong:     "isolate-leader",
	node.LeaseInTicks:     "pause-isolated-leader",
	node.LeaseOnWallClock: "rewind-leader",

	node.RetryNotDeduplicated: "one-way,grudges",
	node.RequestIDReused:      "kill-all",
	node.FailOnLeaderChange:   "one-way,pause-leader",
	node.AckByIndex:           "leader-churn",

	node.MembersFromFlags:          "concurrent-reconfig",
	node.RemoveBeforeCommit:        "concurrent-reconfig",
	node.DroppedChangeAcknowledged: "concurrent-reconfig",

	node.LateAppendLogged:        "late-after-election,kill-all",
	node.LateAckPanics:           "late-after-election",
	node.LateReadIndexAccepted:   "late-after-election,late-after-snapshot",
	node.LateResultMisdelivered:  "late-after-election,late-after-snapshot",
	node.ForwardTimeoutFails:     "late-after-snapshot",
	node.RetryWindowTooShort:     "late-after-election",
	node.ClientRetriesAfterReset: "lose-response=clients",

	node.HeartbeatsDuringStall: "stall-leader",
	node.LeaseDuringStall:      "stall-leader",
	node.TermChangeDuringWrite: "stall@fsync wal=load",
	node.SlowSyncAbandoned:     "kill-all-stalled",
}

// recipeFlags has the further flags that some recipes need. A snapshot repairs a damaged WAL, so a low rate and a short
// interval make the next restart come first. More clients leave more uncommitted entries at a partitioned leader.
var recipeFlags = map[node.Bug]string{
	node.LateAppendLogged:         "--rate 30 --interval 4s",
	node.TornTailKept:             "--rate 20 --interval 2s",
	node.OverwrittenEntriesReturn: "--rate 30 --interval 4s --concurrency 30",
	node.ReplayUncommitted:        "--interval 4s --concurrency 50",
	node.VoteIgnoresLogTerm:       "--interval 5s --concurrency 50",
}
