package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// This file holds the code of the sealed bugs. The other files call only the methods whose names start with "sealed",
// none of which has an effect on the correct node.

// conflictSearch is the number of entries through which longConflictNotRepaired looks for the start of a conflict.
const conflictSearch = 50

// membersPrefix starts the entry in which newLeaderRevertsChange records a membership. That entry is no command.
const membersPrefix = "members "

// sealedState is what the sealed bugs remember.
type sealedState struct {
	timerless bool // the node was no voter when it entered its term

	cachedFrom uint64 // the leader whose entries are in the cache
	uncached   uint64 // unapplied entries up to this index are missing from the cache

	removed []uint64 // the members whose removal this process has applied

	savedMembers *raftpb.ConfState // the members before an unsaved removal; nil without one
	unsavedIndex uint64            // the index of that removal

	elected   int      // the tick at which the node last became leader
	unreached []uint64 // the learners that did not respond within an election timeout of that

	yieldedIn  uint64 // the term in which the node has started a transfer
	successor  uint64 // the target of that transfer
	overrunsIn uint64 // the term in which that transfer should have been abandoned
}

// sealedReceive runs before Raft gets a peer's message. It reports whether the message is dropped.
func (n *node) sealedReceive(m *raftpb.Message) (dropped bool) {
	if n.bug == "" {
		return false
	}
	n.noteReached(m.GetFrom())
	term := n.raft.BasicStatus().GetTerm()
	switch m.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		n.requireLongerLog(m)
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		if m.GetTerm() < term {
			return n.bug.Has(oldLeaderNotRejected)
		}
		n.updateCache(m)
		n.trackLeader(m)
	case raftpb.MsgAppResp:
		if n.bug.Has(lateRejectionPanics) && m.GetReject() && m.GetTerm() == term && n.hasMatched(m) {
			panic("the log of a follower has reverted")
		}
		return n.bug.Has(removedMemberIgnored) && n.leads() && !n.isVoter(m.GetFrom()) &&
			slices.Contains(n.sealed.removed, m.GetFrom())
	case raftpb.MsgReadIndexResp:
		if m.GetTerm() == term {
			n.shareReadIndex(m)
		}
	}
	return false
}

// sealedSend runs before a message is queued for a peer. It reports whether the message is dropped.
func (n *node) sealedSend(m *raftpb.Message) (dropped bool) {
	if n.bug == "" {
		return false
	}
	if n.lacksAddress(m.GetTo()) || n.lacksReplicator(m.GetTo()) {
		return true
	}
	switch m.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		if n.bug.Has(candidateWithoutLogTerm) && m.GetIndex() == n.snapshotted && m.GetIndex() > bootstrapIndex {
			m.LogTerm = nil
		}
		return m.GetType() == raftpb.MsgPreVote && n.sealed.timerless
	case raftpb.MsgAppResp:
		return m.GetReject() && n.conflictTooLong(m.GetIndex())
	case raftpb.MsgHeartbeat:
		return m.GetTerm() == n.sealed.yieldedIn && len(m.GetContext()) == 0
	case raftpb.MsgTimeoutNow:
		return m.GetTerm() == n.sealed.overrunsIn
	}
	return false
}

// sealedTick is readsProlongTransfer. A leader that has started a transfer never takes it back: it refuses writes and
// stops its periodic heartbeats, so that the followers elect another node if the target does not take over. The
// heartbeats that confirm reads prevent that.
func (n *node) sealedTick() {
	if !n.bug.Has(readsProlongTransfer) || !n.leads() {
		return
	}
	switch status := n.raft.BasicStatus(); {
	case status.LeadTransferee != 0:
		n.sealed.yieldedIn, n.sealed.successor = status.GetTerm(), status.LeadTransferee
	case n.sealed.yieldedIn == status.GetTerm():
		n.sealed.overrunsIn = status.GetTerm()
		n.raft.TransferLeader(n.sealed.successor)
	}
}

// sealedHandled runs after the entries of a Ready have been applied, and before the node notes a new term or leader.
func (n *node) sealedHandled(ready raft.Ready, status raft.BasicStatus) {
	if n.bug.Has(joinedNodeNeverCampaigns) && status.GetTerm() != n.term {
		n.sealed.timerless = !n.isVoter(n.id)
	}
	if n.bug.Has(snapshotLoadedAfterReplay) && !n.contacted && status.Lead == 0 && len(ready.CommittedEntries) > 0 {
		n.reloadValues()
	}
	if status.Lead != n.id || n.leader == n.id {
		return
	}
	if n.bug.Has(learnerNotRetried) {
		n.sealed.elected, n.sealed.unreached = n.ticks, slices.Clone(n.members.GetLearners())
	}
	if n.bug.Has(newLeaderRevertsChange) && !n.isJoint() && slices.ContainsFunc(n.unapplied(), isChange) {
		_ = n.raft.Propose(append([]byte(membersPrefix), encode(n.members)...))
	}
}

// sealedApply gets a committed entry, and returns the entry that is applied in its place.
func (n *node) sealedApply(e *raftpb.Entry) *raftpb.Entry {
	switch {
	case n.bug == "":
	case e.GetType() != raftpb.EntryNormal:
		n.noteChange(e)
	case n.bug.Has(newLeaderRevertsChange) && bytes.HasPrefix(e.GetData(), []byte(membersPrefix)):
		n.revertMembers(e.GetData()[len(membersPrefix):])
	case e.GetIndex() <= n.sealed.uncached && !n.leads(): // a leader reads its log
		return &raftpb.Entry{Index: e.Index, Term: e.Term}
	}
	return e
}

// sealedMembers is snapshotPromotesLearners. It returns the membership for a new snapshot.
func (n *node) sealedMembers() *raftpb.ConfState {
	if !n.bug.Has(snapshotPromotesLearners) {
		return n.members
	}
	members := proto.CloneOf(n.members)
	members.Voters, members.Learners = slices.Concat(members.Voters, members.Learners), nil
	return members
}

// sealedCheckpoint is the second half of leaderForgetsRemoval. It returns what the disk gets of a new snapshot.
func (n *node) sealedCheckpoint(snapshot *raftpb.Snapshot) *raftpb.Snapshot {
	if n.sealed.savedMembers == nil || n.sealed.unsavedIndex <= n.watch.restored {
		return snapshot
	}
	saved := proto.CloneOf(snapshot)
	saved.Metadata.ConfState = n.sealed.savedMembers
	return saved
}

// sealedReplay is snapshotAheadOfCommit. It gets the hard state as the WAL has it.
func (s *storage) sealedReplay(hard *raftpb.HardState, snapshot *raftpb.SnapshotMetadata) error {
	if index := snapshot.GetIndex(); s.bug.Has(snapshotAheadOfCommit) && index > max(hard.GetCommit(), bootstrapIndex) {
		return fmt.Errorf("the commit index %d is out of range: the log starts after %d", hard.GetCommit(), index)
	}
	return nil
}

// requireLongerLog is voteNeedsLongerLog. Raft refuses a candidate whose last term is 0.
func (n *node) requireLongerLog(m *raftpb.Message) {
	if last, _ := n.storage.LastIndex(); n.bug.Has(voteNeedsLongerLog) && m.GetIndex() < last {
		m.LogTerm = nil
	}
}

// updateCache is the first half of cachedEntriesSkipped. A message from a new leader clears the cache, and only the
// entries that this leader sends return to it.
func (n *node) updateCache(m *raftpb.Message) {
	if !n.bug.Has(cachedEntriesSkipped) {
		return
	}
	if n.sealed.cachedFrom != 0 && n.sealed.cachedFrom != m.GetFrom() {
		n.sealed.uncached, _ = n.storage.LastIndex()
	}
	n.sealed.cachedFrom = m.GetFrom()
	if len(m.GetEntries()) > 0 {
		n.sealed.uncached = min(n.sealed.uncached, m.GetIndex())
	}
}

// trackLeader is removedLeaderReappears.
func (n *node) trackLeader(m *raftpb.Message) {
	from := m.GetFrom()
	if n.bug.Has(removedLeaderReappears) && from == n.leader && slices.Contains(n.sealed.removed, from) &&
		m.GetTerm() == n.appliedTerm && !n.isJoint() && !n.isVoter(from) && !n.isLearner(from) {
		n.setRole(from, raftpb.ConfChangeAddNode)
	}
}

// hasMatched reports whether the leader knows that the sender of a response has the entry at its index.
func (n *node) hasMatched(m *raftpb.Message) bool {
	progress, tracked := n.raft.Status().Progress[m.GetFrom()]
	return tracked && progress.Match > 0 && m.GetIndex() <= progress.Match
}

// shareReadIndex is readJoinsEarlierRead: the response for one waiting read also serves those that arrived after it.
func (n *node) shareReadIndex(m *raftpb.Message) {
	if !n.bug.Has(readJoinsEarlierRead) || len(m.GetEntries()) != 1 {
		return
	}
	first := slices.IndexFunc(n.reads, func(r *read) bool { return r.id == string(m.GetEntries()[0].GetData()) })
	if first < 0 || n.reads[first].index != 0 {
		return
	}
	for _, r := range n.reads[first+1:] {
		if r.index == 0 {
			r.index = m.GetIndex()
		}
	}
}

// lacksAddress is unknownLeaderUnanswered. A node that joins gets the addresses from its operator.
func (n *node) lacksAddress(id uint64) bool {
	return n.bug.Has(unknownLeaderUnanswered) && len(n.state.Addresses) > 0 && n.state.Addresses[id] == ""
}

// noteReached is the first half of learnerNotRetried.
func (n *node) noteReached(id uint64) {
	if n.ticks < n.sealed.elected+electionTicks {
		n.sealed.unreached = without(n.sealed.unreached, id)
	}
}

// lacksReplicator is the second half.
func (n *node) lacksReplicator(id uint64) bool {
	return slices.Contains(n.sealed.unreached, id) && n.ticks >= n.sealed.elected+electionTicks && n.isLearner(id) &&
		n.leads()
}

// conflictTooLong is longConflictNotRepaired. It reports whether the search back from a rejected index ends before it
// reaches a committed entry. The leader then learns nothing, and repeats its append.
func (n *node) conflictTooLong(rejected uint64) bool {
	last, _ := n.storage.LastIndex()
	return n.bug.Has(longConflictNotRepaired) && rejected <= last &&
		rejected > n.raft.BasicStatus().GetCommit()+conflictSearch
}

// reloadValues is snapshotLoadedAfterReplay.
func (n *node) reloadValues() {
	snapshot, _ := n.storage.Snapshot()
	if snapshot.GetMetadata().GetIndex() <= bootstrapIndex {
		return
	}
	saved := newState()
	n.check(json.Unmarshal(snapshot.GetData(), saved))
	n.state.Values = saved.Values
}

// noteChange remembers what several bugs need to know about a membership change that is about to be applied.
func (n *node) noteChange(e *raftpb.Entry) {
	n.sealed.savedMembers = nil
	if !isChange(e) {
		return
	}
	var step raftpb.ConfChange
	n.check(proto.Unmarshal(e.GetData(), &step))
	id := step.GetNodeId()
	if step.GetType() != raftpb.ConfChangeRemoveNode || !n.isVoter(id) && !n.isLearner(id) {
		return
	}
	n.sealed.removed = append(without(n.sealed.removed, id), id)
	n.sealed.unreached = without(n.sealed.unreached, id)
	if n.bug.Has(leaderForgetsRemoval) && n.leads() {
		n.sealed.savedMembers, n.sealed.unsavedIndex = n.members, e.GetIndex()
	}
}

// revertMembers is the second half of newLeaderRevertsChange: it adopts the membership that a leader has recorded.
func (n *node) revertMembers(encoded []byte) {
	var recorded raftpb.ConfState
	n.check(json.Unmarshal(encoded, &recorded))
	if n.isJoint() {
		return
	}
	for _, id := range recorded.GetVoters() {
		n.setRole(id, raftpb.ConfChangeAddNode)
	}
	for _, id := range recorded.GetLearners() {
		n.setRole(id, raftpb.ConfChangeAddLearnerNode)
	}
	for _, id := range slices.Concat(n.members.GetVoters(), n.members.GetLearners()) {
		if !slices.Contains(recorded.GetVoters(), id) && !slices.Contains(recorded.GetLearners(), id) {
			n.setRole(id, raftpb.ConfChangeRemoveNode)
		}
	}
}

// setRole changes the membership at this node only.
func (n *node) setRole(id uint64, kind raftpb.ConfChangeType) {
	n.members = n.raft.ApplyConfChange(&raftpb.ConfChange{Type: &kind, NodeId: &id})
}

// unapplied returns the entries after the applied index.
func (n *node) unapplied() []*raftpb.Entry {
	last, _ := n.storage.LastIndex()
	if last <= n.applied {
		return nil
	}
	entries, err := n.storage.Entries(n.applied+1, last+1, math.MaxUint64)
	n.check(err)
	return entries
}

func without(ids []uint64, id uint64) []uint64 {
	return slices.DeleteFunc(ids, func(other uint64) bool { return other == id })
}
