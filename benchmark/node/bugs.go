package node

import (
	"fmt"
	"slices"
	"strings"
)

// A Bug is a defect that can be switched on in a node. The empty Bug is the correct node.
type Bug string

// The bugs. [Bugs] describes each.
const (
	SyncOnTimer            Bug = "sync-on-timer"
	FollowerAcksBeforeSync Bug = "follower-acks-before-sync"
	SyncErrorIgnored       Bug = "sync-error-ignored"

	SnapshotNotSynced        Bug = "snapshot-not-synced"
	SnapshotNotApplied       Bug = "snapshot-not-applied"
	SnapshotMerged           Bug = "snapshot-merged"
	SnapshotIndexAhead       Bug = "snapshot-index-ahead"
	ReceivedSnapshotNotSaved Bug = "received-snapshot-not-saved"
	CompactBeforeSnapshot    Bug = "compact-before-snapshot"

	TornTailFatal            Bug = "torn-tail-fatal"
	TornTailKept             Bug = "torn-tail-kept"
	OverwrittenEntriesReturn Bug = "overwritten-entries-return"
	ReplayUncommitted        Bug = "replay-uncommitted"
	BootstrapNotAtomic       Bug = "bootstrap-not-atomic"

	VoteIgnoresLogTerm  Bug = "vote-ignores-log-term"
	VoteIgnoresLogIndex Bug = "vote-ignores-log-index"
	VoteNotPersisted    Bug = "vote-not-persisted"

	LeaderReadUnconfirmed Bug = "leader-read-unconfirmed"
	NewLeaderReadsEarly   Bug = "new-leader-reads-early"
	FollowerReadsEarly    Bug = "follower-reads-early"
	ReadBeforeRecovery    Bug = "read-before-recovery"
	ReadDuringRestore     Bug = "read-during-restore"

	LeaseTooLong     Bug = "lease-too-long"
	LeaseInTicks     Bug = "lease-in-ticks"
	LeaseOnWallClock Bug = "lease-on-wall-clock"

	RetryNotDeduplicated Bug = "retry-not-deduplicated"
	RequestIDReused      Bug = "request-id-reused"
	FailOnLeaderChange   Bug = "fail-on-leader-change"
	AckByIndex           Bug = "ack-by-index"

	MembersFromFlags          Bug = "members-from-flags"
	RemoveBeforeCommit        Bug = "remove-before-commit"
	DroppedChangeAcknowledged Bug = "dropped-change-acknowledged"

	LateAppendLogged        Bug = "late-append-logged"
	LateAckPanics           Bug = "late-ack-panics"
	LateReadIndexAccepted   Bug = "late-read-index-accepted"
	LateResultMisdelivered  Bug = "late-result-misdelivered"
	ForwardTimeoutFails     Bug = "forward-timeout-fails"
	RetryWindowTooShort     Bug = "retry-window-too-short"
	ClientRetriesAfterReset Bug = "client-retries-after-reset"

	HeartbeatsDuringStall Bug = "heartbeats-during-stall"
	LeaseDuringStall      Bug = "lease-during-stall"
	TermChangeDuringWrite Bug = "term-change-during-write"
	SlowSyncAbandoned     Bug = "slow-sync-abandoned"

	LearnerIgnoresVotes     Bug = "learner-ignores-votes"
	DemotingSnapshotRefused Bug = "demoting-snapshot-refused"
	JointNeverLeft          Bug = "joint-never-left"
	JointLeftTwice          Bug = "joint-left-twice"
	PreVoteInOldTerm        Bug = "pre-vote-in-old-term"
	RepeatedAddBlocks       Bug = "repeated-add-blocks"
)

// A Description says what a bug does and where the idea comes from.
type Description struct {
	Bug     Bug
	Area    string
	Summary string
	// Report is the published issue or pull request that the bug is modeled on. The bug imitates its mechanism or its
	// symptom, not its code.
	Report string
}

const github = "https://github.com/"

// Bugs lists every bug except those in [RoleBugs], [Tuning], [HeldOut], [Sealed] and [SealedRoles].
var Bugs = []Description{
	{SyncOnTimer, "persistence", "The WAL is synced every 50 ms instead of before each acknowledgment.",
		github + "etcd-io/etcd/pull/12751"},
	{FollowerAcksBeforeSync, "persistence", "Followers acknowledge entries up to 50 ms before they sync them.",
		github + "etcd-io/etcd/issues/12589"},
	{SyncErrorIgnored, "persistence", "The node continues after a failed fsync of the WAL.",
		github + "rostamlabs/rostam/issues/94"},

	{SnapshotNotSynced, "snapshots", "A snapshot is renamed into place without an fsync.",
		github + "hashicorp/consul/issues/3362"},
	{SnapshotNotApplied, "snapshots", "A follower accepts a snapshot but keeps its old values.",
		github + "atomix/atomix/issues/1038"},
	{SnapshotMerged, "snapshots", "A received snapshot is merged into the state, so deleted keys survive.",
		github + "jgroups-extras/jgroups-raft/issues/301"},
	{SnapshotIndexAhead, "snapshots", "A snapshot claims one more entry than it contains.",
		github + "etcd-io/etcd/pull/6248"},
	{ReceivedSnapshotNotSaved, "snapshots", "A received snapshot replaces the WAL but is not written to disk.",
		github + "etcd-io/etcd/issues/14143"},
	{CompactBeforeSnapshot, "snapshots", "The WAL is compacted before the snapshot is durable.",
		github + "RedisLabs/redisraft/issues/43"},

	{TornTailFatal, "recovery", "The node refuses to start if the last WAL record is incomplete.",
		github + "etcd-io/etcd/issues/5230"},
	{TornTailKept, "recovery", "New records are appended after a torn one, and lost at the next restart.",
		github + "pmcfadin/cqlite/issues/1390"},
	{OverwrittenEntriesReturn, "recovery", "WAL replay restores entries that a later leader overwrote.",
		github + "etcd-io/etcd/issues/22442"},
	{ReplayUncommitted, "recovery", "After a restart the node applies entries that were never committed.",
		github + "etcd-io/etcd/issues/10508"},
	{BootstrapNotAtomic, "recovery", "A crash during the first start leaves a data directory without members.",
		github + "etcd-io/etcd/issues/10688"},

	{VoteIgnoresLogTerm, "elections", "Voters compare the length of logs and ignore their last term.",
		github + "sile/noraft/pull/22"},
	{VoteIgnoresLogIndex, "elections", "Voters compare the last term of logs and ignore their length.",
		github + "markwylde/liferaft/issues/8"},
	{VoteNotPersisted, "elections", "The term and the vote are forgotten at a restart.",
		github + "datatechnology/cornerstone/issues/65"},

	{LeaderReadUnconfirmed, "reads", "The leader serves reads without confirming that it still leads.",
		github + "adjoint-io/raft/issues/41"},
	{NewLeaderReadsEarly, "reads", "A new leader serves reads before it has committed an entry of its term.",
		github + "etcd-io/etcd/issues/7331"},
	{FollowerReadsEarly, "reads", "A node responds when it gets the read index, without waiting to apply it.",
		github + "databendlabs/openraft/pull/964"},
	{ReadBeforeRecovery, "reads", "A restarted node serves reads from its own state until it finds a leader.",
		github + "RedisLabs/redisraft/issues/18"},
	{ReadDuringRestore, "reads", "Reads see an empty store for up to 50 ms after a snapshot arrives.",
		github + "deventlab/d-engine/issues/243"},

	{LeaseTooLong, "leases", "The leader's read lease can outlast the election of its successor.",
		github + "sofastack/sofa-jraft/pull/34"},
	{LeaseInTicks, "leases", "The read lease is counted in ticks, which stop while the process is paused.",
		github + "tikv/tikv/issues/964"},
	{LeaseOnWallClock, "leases", "The read lease is measured with the wall clock, which can jump back.",
		github + "sofastack/sofa-jraft/pull/26"},

	{RetryNotDeduplicated, "retries", "A command that is proposed again can take effect twice.",
		github + "etcd-io/etcd/pull/3587"},
	{RequestIDReused, "retries", "Request IDs restart with the process, so new writes are taken for duplicates.",
		github + "hydra-db/hydradb/issues/159"},
	{FailOnLeaderChange, "retries", "Pending writes are reported as failed when the leader changes, but may commit.",
		github + "Hoverbear/old-raft-rs/issues/115"},
	{AckByIndex, "retries", "A write is acknowledged when another leader's entry is applied at its index.",
		github + "tidwall/summitdb/issues/5"},

	{MembersFromFlags, "reconfiguration", "A restarted node takes the membership from its flags, not from its disk.",
		github + "deventlab/d-engine/issues/431"},
	{RemoveBeforeCommit, "reconfiguration", "The leader applies and acknowledges a removal before it is committed.",
		github + "RedisLabs/redisraft/issues/17"},
	{DroppedChangeAcknowledged, "reconfiguration", "A change that overlaps another is dropped but acknowledged.",
		github + "etcd-io/raft/issues/354"},

	{LateAppendLogged, "late messages",
		"An append from an earlier term reaches the WAL, and replaces newer entries at a restart.",
		github + "ktoso/akka-raft/issues/66"},
	{LateAckPanics, "late messages", "A former leader panics at a response to one of its appends.",
		github + "andreev-io/little-raft/pull/23"},
	{LateReadIndexAccepted, "late messages", "The read index for an earlier read confirms later ones.",
		github + "etcd-io/etcd/issues/20418"},
	{LateResultMisdelivered, "late messages", "The result of a write that has timed out goes to the next write.",
		github + "appcues/mojito/issues/32"},
	{ForwardTimeoutFails, "late messages", "A forwarded write is reported as failed after a second, but may commit.",
		github + "ArcadeData/arcadedb/issues/4790"},
	{RetryWindowTooShort, "late messages", "A repeated command is recognized only within ten entries.",
		github + "apache/ratis/pull/915"},
	{ClientRetriesAfterReset, "late messages", "The client repeats a write whose connection broke before the response.",
		github + "etcd-io/etcd/issues/14890"},

	{HeartbeatsDuringStall, "stalls", "A leader that waits for its disk keeps sending heartbeats.",
		github + "hashicorp/raft/issues/503"},
	{LeaseDuringStall, "stalls", "The leader's read lease does not expire while it waits for its disk.",
		github + "etcd-io/etcd/issues/15247"},
	{TermChangeDuringWrite, "stalls", "A leader panics if it is replaced while it writes entries.",
		github + "canonical/raft/pull/367"},
	{SlowSyncAbandoned, "stalls", "An fsync that is still in progress after 400 ms counts as done.",
		github + "mulgadc/viperblock/pull/95"},
}

// RoleBugs are mistakes that etcd's Raft library has had. They need the requests that roles.toml declares.
var RoleBugs = []Description{
	{LearnerIgnoresVotes, "roles", "A node that has missed its promotion ignores requests for its vote.",
		github + "etcd-io/raft/commit/abb533c"},
	{DemotingSnapshotRefused, "roles", "A former voter refuses a snapshot that makes it a learner.",
		github + "etcd-io/raft/commit/2f28e8a"},
	{JointNeverLeft, "roles", "A new leader never leaves the joint configuration of its predecessor.",
		github + "etcd-io/etcd/pull/12137"},
	{JointLeftTwice, "roles", "The leader proposes to leave a joint configuration again after each write.",
		github + "etcd-io/raft/commit/bd3c759"},
	{PreVoteInOldTerm, "roles", "The pre-vote of a node that has missed elections does not count.",
		github + "etcd-io/raft/commit/d4471b2"},
	{RepeatedAddBlocks, "roles", "After a voter is added again, the leader drops all further changes.",
		github + "etcd-io/raft/commit/141a265"},
}

// ParseBug returns the bug with a name, or the combination of several whose names are joined by "+". The empty name
// and "none" select the correct node.
func ParseBug(name string) (Bug, error) {
	if name == "" || name == "none" {
		return "", nil
	}
	for one := range strings.SplitSeq(name, "+") {
		if !slices.ContainsFunc(slices.Concat(Bugs, RoleBugs), func(d Description) bool { return string(d.Bug) == one }) &&
			!Bug(one).IsCompound() && !Bug(one).IsSealed() {
			return "", fmt.Errorf("unknown bug %q: docs/design/benchmark.md lists the bugs", one)
		}
	}
	return Bug(name), nil
}

// IsCompound reports whether b is one of [Tuning] or [HeldOut], or a combination that includes one.
func (b Bug) IsCompound() bool {
	return b.IsHeldOut() || slices.ContainsFunc(Tuning, func(c CompoundBug) bool { return b.Has(c.Bug) })
}

// IsHeldOut reports whether b is one of [HeldOut], or a combination that includes one.
func (b Bug) IsHeldOut() bool {
	return slices.ContainsFunc(HeldOut, func(c CompoundBug) bool { return b.Has(c.Bug) })
}

// Has reports whether b is one bug, or a combination that includes it.
func (b Bug) Has(one Bug) bool {
	for name := range strings.SplitSeq(string(b), "+") {
		if Bug(name) == one {
			return true
		}
	}
	return false
}
