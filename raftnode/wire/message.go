package wire

import (
	"coup/raftnode/raft"
	"coup/raftnode/wire/record"
)

// Message is the encoding of a message between nodes. It rejects messages that no correct node sends, regardless of the
// receiver's state: an unknown type, a missing sender, a field that the type does not use, entries that do not follow
// Index, a chunk beyond the end of its snapshot, or a term above the sender's. The core checks the rest.
var Message = record.Of(func(c *record.Coder, m *raft.Message) {
	record.Int(c, 1, &m.Type)
	record.Text(c, 2, &m.From)
	record.Text(c, 3, &m.To)
	record.Int(c, 4, &m.Term)
	record.Int(c, 5, &m.ID)
	record.Int(c, 6, &m.Index)
	record.Int(c, 7, &m.LogTerm)
	record.Fixed(c, 8, &m.Checksum)
	Entry.List(c, 9, &m.Entries)
	record.Int(c, 10, &m.Commit)
	record.Flag(c, 11, &m.Reject)
	record.Int(c, 12, &m.ConflictTerm)
	record.Int(c, 13, &m.ConflictIndex)
	record.Int(c, 14, &m.ReadRound)
	record.Int(c, 15, &m.Epoch)
	record.Flag(c, 16, &m.Transfer)
	Snapshot.Maybe(c, 17, &m.Snapshot)
	Chunk.In(c, 18, &m.Chunk, m.Chunk.Number != 0 || m.Chunk.Checksum != 0 || len(m.Chunk.Data) > 0)
}, checkMessage)

// fields is a set of the fields that only some message types have.
type fields uint16

const (
	hasIndex fields = 1 << iota
	hasLogTerm
	hasChecksum
	hasEntries
	hasCommit
	hasReject
	hasConflict
	hasReadRound
	hasEpoch
	hasTransfer
	hasSnapshot
	hasChunkNumber // the number of the requested or included chunk
	hasChunk       // the chunk's data and checksum
)

var fieldsOf = map[raft.MessageType]fields{
	raft.MsgPreVote:         hasIndex | hasLogTerm,
	raft.MsgPreVoteReply:    hasReject,
	raft.MsgVote:            hasIndex | hasLogTerm | hasTransfer,
	raft.MsgVoteReply:       hasReject,
	raft.MsgAppend:          hasIndex | hasLogTerm | hasChecksum | hasEntries | hasCommit | hasReadRound | hasEpoch,
	raft.MsgAppendReply:     hasIndex | hasReject | hasConflict | hasReadRound | hasEpoch,
	raft.MsgHeartbeat:       hasCommit | hasReadRound | hasEpoch,
	raft.MsgHeartbeatReply:  hasReject | hasReadRound | hasEpoch,
	raft.MsgSnapshot:        hasSnapshot | hasChunkNumber | hasChunk | hasReadRound | hasEpoch,
	raft.MsgSnapshotReply:   hasIndex | hasReject | hasChunkNumber | hasReadRound | hasEpoch,
	raft.MsgTimeoutNow:      0,
	raft.MsgTimeoutNowReply: hasReject,
	raft.MsgReadIndex:       hasReadRound,
	raft.MsgReadIndexReply:  hasIndex | hasReject | hasReadRound,
	raft.MsgFetch:           hasIndex | hasLogTerm | hasChecksum | hasSnapshot | hasChunkNumber,
	raft.MsgFetchReply: hasIndex | hasLogTerm | hasChecksum | hasEntries | hasCommit | hasReject |
		hasSnapshot | hasChunkNumber | hasChunk,
}

// termless reports whether a message of type t may have term 0. That applies to the reply to a first pre-vote, and to
// the messages to and from read-only peers, which take no part in elections.
func termless(t raft.MessageType) bool {
	return t == raft.MsgPreVoteReply || t == raft.MsgFetch || t == raft.MsgFetchReply
}

func fieldsSet(m raft.Message) (set fields) {
	for _, f := range [...]struct {
		field fields
		isSet bool
	}{
		{hasIndex, m.Index != 0},
		{hasLogTerm, m.LogTerm != 0},
		{hasChecksum, m.Checksum != 0},
		{hasEntries, len(m.Entries) > 0},
		{hasCommit, m.Commit != 0},
		{hasReject, m.Reject},
		{hasConflict, m.ConflictTerm != 0 || m.ConflictIndex != 0},
		{hasReadRound, m.ReadRound != 0},
		{hasEpoch, m.Epoch != 0},
		{hasTransfer, m.Transfer},
		{hasSnapshot, m.Snapshot != nil},
		{hasChunkNumber, m.Chunk.Number != 0},
		{hasChunk, len(m.Chunk.Data) > 0 || m.Chunk.Checksum != 0},
	} {
		if f.isSet {
			set |= f.field
		}
	}
	return set
}

func checkMessage(m raft.Message) error {
	if _, ok := fieldsOf[m.Type]; !ok {
		return malformed("unknown message type %d", m.Type)
	}
	if err := checkNodeID("sender", m.From); err != nil {
		return err
	}
	if err := checkNodeID("receiver", m.To); err != nil {
		return err
	}
	if m.From == m.To {
		return malformed("a message of type %d from %q to itself", m.Type, m.From)
	}
	if m.Term == 0 && !termless(m.Type) {
		return malformed("a message of type %d without a term", m.Type)
	}
	set := fieldsSet(m)
	if extra := set &^ fieldsOf[m.Type]; extra != 0 {
		return malformed("a message of type %d has fields of another type (%#b)", m.Type, extra)
	}
	for _, v := range [...]uint64{
		m.Term, m.Index, m.LogTerm, m.Commit, m.ConflictTerm, m.ConflictIndex, m.ReadRound, m.Epoch, m.Chunk.Number,
	} {
		if v > maxOrdinal {
			return malformed("a message of type %d has an out-of-range field, %d", m.Type, v)
		}
	}
	if set&hasConflict != 0 && !m.Reject {
		return malformed("a message of type %d accepts but reports a conflict", m.Type)
	}
	if set&hasEntries != 0 && m.Reject {
		return malformed("a message of type %d rejects but carries entries", m.Type)
	}
	if max(m.LogTerm, m.ConflictTerm) > m.Term {
		return malformed("a message of type %d in term %d refers to a later term", m.Type, m.Term)
	}
	if err := checkTransfer(m, set); err != nil {
		return err
	}
	if fieldsOf[m.Type]&hasLogTerm != 0 {
		return checkLog(m)
	}
	return nil
}

// checkTransfer validates a message's snapshot fields.
func checkTransfer(m raft.Message, set fields) error {
	switch {
	case m.Type == raft.MsgSnapshotReply:
		return nil // its chunk number refers to a snapshot that the leader knows
	case m.Snapshot == nil && m.Type == raft.MsgSnapshot:
		return malformed("a message of type %d has no snapshot", m.Type)
	case m.Snapshot == nil && set&(hasChunkNumber|hasChunk) != 0:
		return malformed("a message of type %d has a chunk but no snapshot", m.Type)
	case m.Snapshot == nil:
		return nil
	case m.Chunk.Number >= m.Snapshot.Chunks:
		return malformed("a message of type %d has chunk %d of %d", m.Type, m.Chunk.Number, m.Snapshot.Chunks)
	case m.Type == raft.MsgFetch:
		return nil // the snapshot and its term come from the upstream
	case m.Snapshot.Term > m.Term:
		return malformed("a message of type %d of term %d has a snapshot of term %d", m.Type, m.Term, m.Snapshot.Term)
	case m.Chunk.Number+1 == m.Snapshot.Chunks && m.Chunk.Checksum != m.Snapshot.ContentChecksum:
		return malformed("a message of type %d has a last chunk whose checksum differs from the snapshot's", m.Type)
	case set&(hasIndex|hasLogTerm|hasChecksum|hasEntries|hasReject) != 0:
		return malformed("a message of type %d has a snapshot and fields that conflict with it (%#b)", m.Type, set)
	}
	return nil
}

// checkLog validates a message's log position and entries.
func checkLog(m raft.Message) error {
	if (m.Index == 0) != (m.LogTerm == 0) {
		return malformed("log at index %d has term %d", m.Index, m.LogTerm)
	}
	index, term := m.Index, m.LogTerm
	for _, e := range m.Entries {
		if e.Index != index+1 {
			return malformed("entry %d follows entry %d", e.Index, index)
		}
		if e.Term < term || e.Term > m.Term {
			return malformed("entry %d has term %d, after term %d, from a node of term %d", e.Index, e.Term, term, m.Term)
		}
		index, term = e.Index, e.Term
	}
	return nil
}
