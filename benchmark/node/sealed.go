package node

import "slices"

// This file describes the sealed bugs. If you work on coup's search, read none of the files sealed*.go. The names by
// which the bugs are switched on give nothing away.

const (
	unknownLeaderUnanswered   Bug = "sealed-01"
	snapshotLoadedAfterReplay Bug = "sealed-02"
	voteNeedsLongerLog        Bug = "sealed-03"
	removedLeaderReappears    Bug = "sealed-04"
	readJoinsEarlierRead      Bug = "sealed-05"
	longConflictNotRepaired   Bug = "sealed-06"
	leaderForgetsRemoval      Bug = "sealed-07"
	oldLeaderNotRejected      Bug = "sealed-08"
	snapshotAheadOfCommit     Bug = "sealed-09"
	newLeaderRevertsChange    Bug = "sealed-10"
	cachedEntriesSkipped      Bug = "sealed-11"
	joinedNodeNeverCampaigns  Bug = "sealed-12"
	lateRejectionPanics       Bug = "sealed-13"
	removedMemberIgnored      Bug = "sealed-14"
	candidateWithoutLogTerm   Bug = "sealed-15"

	learnerNotRetried        Bug = "sealed-roles-1"
	readsProlongTransfer     Bug = "sealed-roles-2"
	snapshotPromotesLearners Bug = "sealed-roles-3"
)

// Sealed lists bugs that other Raft implementations have had and fixed. They must stay out of the runs on which coup
// is tuned. None of them is in another list.
var Sealed = []Description{
	{unknownLeaderUnanswered, "replication", "A node cannot respond to a leader whose addition it has missed.",
		github + "etcd-io/etcd/commit/a0361ea3f"},
	{snapshotLoadedAfterReplay, "restart", "Recovery loads the snapshot over the entries that it has replayed.",
		github + "etcd-io/etcd/commit/cb14cdd77"},
	{voteNeedsLongerLog, "elections", "A voter refuses a shorter log, even if that ends in a later term.",
		github + "databendlabs/openraft/commit/a48a3282"},
	{removedLeaderReappears, "membership", "A follower adds its removed leader again at that leader's next message.",
		github + "nats-io/nats-server/commit/b03093aaa"},
	{readJoinsEarlierRead, "reads", "A read shares the read index of a request that is already in flight.",
		github + "tikv/tikv/issues/7971"},
	{longConflictNotRepaired, "replication", "A follower searches only 50 entries for the start of a conflict.",
		github + "databendlabs/openraft/commit/6d53aa12"},
	{leaderForgetsRemoval, "membership", "The leader does not save a removal, so a restart brings the member back.",
		github + "nats-io/nats-server/commit/69aebe8de"},
	{oldLeaderNotRejected, "elections", "A node in a later term ignores the leader, which never learns of that term.",
		github + "nats-io/nats-server/commit/370519899"},
	{snapshotAheadOfCommit, "snapshots", "A node cannot start if its snapshot was saved, but not its commit index.",
		github + "etcd-io/etcd/commit/9c78cda08"},
	{newLeaderRevertsChange, "membership", "A new leader appends its committed membership after an uncommitted one.",
		github + "eBay/NuRaft/commit/306fe0f"},
	{cachedEntriesSkipped, "replication", "A follower applies entries from a cache that a change of leader clears.",
		github + "databendlabs/openraft/commit/8cd24ba0"},
	{joinedNodeNeverCampaigns, "elections", "A node that entered its term as a non-voter has no election timer.",
		github + "baidu/braft/commit/47f2e63"},
	{lateRejectionPanics, "replication", "The leader panics at a late rejection of an index that has since matched.",
		github + "databendlabs/openraft/commit/2bdfae5d"},
	{removedMemberIgnored, "membership", "A leader never admits a node again whose removal it has applied.",
		github + "nats-io/nats-server/commit/8875c2645"},
	{candidateWithoutLogTerm, "elections", "A candidate whose snapshot covers its whole log claims the last term 0.",
		github + "RedisLabs/raft/commit/fab583d"},
}

// SealedRoles is like [Sealed], but its bugs need the requests that roles.toml declares.
var SealedRoles = []Description{
	{learnerNotRetried, "replication", "A leader never replicates to a learner that it could not reach when elected.",
		github + "sofastack/sofa-jraft/commit/b0378d6f"},
	{readsProlongTransfer, "transfer", "After a lost transfer, reads keep a leader in place that accepts no writes.",
		github + "databendlabs/openraft/commit/1ef3e574"},
	{snapshotPromotesLearners, "snapshots", "A snapshot lists the learners as voters.",
		github + "etcd-io/raft/commit/10f7109"},
}

// IsSealed reports whether b is one of [Sealed] or [SealedRoles], or a combination that includes one.
func (b Bug) IsSealed() bool {
	return slices.ContainsFunc(slices.Concat(Sealed, SealedRoles), func(d Description) bool { return b.Has(d.Bug) })
}
