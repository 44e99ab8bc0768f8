package raft

import (
	"strconv"

	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/quorum"
)

// A NodeID identifies a node for the lifetime of a cluster, for example "n1" in a cluster or "raft-0" in a scenario.
// The empty NodeID means no node.
type NodeID = quorum.NodeID

// EntryType identifies the kind of Data in an entry.
type EntryType uint8

// The entry types. The values are written to disk and sent between nodes: never renumber.
const (
	EntryCommand       EntryType = 0 // Data is for the state machine
	EntryNoOp          EntryType = 1 // appended by a new leader; Data is empty
	EntryConfiguration EntryType = 2 // Data is an encoded Configuration
)

// An Entry is one entry of the replicated log.
type Entry struct {
	Index uint64 // starts at 1
	Term  uint64
	Data  []byte // never modified once the entry exists
	Type  EntryType
	// Checksum is cumulative: it is the CRC-32C of the previous entry's checksum and the rest of this entry. Equal
	// checksums at an index therefore imply equal logs up to that index.
	Checksum uint32
}

// HardState is the state that a node must persist. It is written atomically, and no message that depends on it is sent
// before the write is durable (Raft paper, figure 2).
type HardState struct {
	Term uint64
	Vote NodeID // the candidate that this node voted for in Term; empty if none
	// Joined is set on a node that joined with an empty disk. The node neither votes nor campaigns until its log
	// reaches this index, by which point it has every entry that an earlier member with the same ID acknowledged. It is
	// zero for an initial member.
	Joined uint64
}

// A Base describes the committed prefix that precedes the first entry of a log, by the last entry of that prefix. A new
// cluster's log starts from a Base that holds only the initial Configuration.
type Base struct {
	Index         uint64
	Term          uint64
	Checksum      uint32 // cumulative checksum of the entry at Index
	Configuration Configuration
}

// Configuration is a set of members; see confchange.
type Configuration = confchange.Configuration

// A Snapshot describes the state after a committed prefix of the log, and replaces that prefix. Its content is a
// sequence of chunks, each with a cumulative checksum, so that an interrupted transfer can resume at any chunk.
type Snapshot struct {
	Base          // the last entry that it covers, and the configuration at that entry
	Chunks uint64 // number of chunks, at least 1; they are numbered from 0
	// ContentChecksum is the last chunk's checksum. Snapshots with equal Base, Chunks and ContentChecksum are
	// identical, whichever node took them.
	ContentChecksum uint32
}

// Same reports whether two snapshots have the same content, chunk by chunk.
func (s Snapshot) Same(t Snapshot) bool {
	return s.Index == t.Index && s.Term == t.Term && s.Checksum == t.Checksum &&
		s.Chunks == t.Chunks && s.ContentChecksum == t.ContentChecksum
}

// Chunk is a piece of a snapshot's content.
type Chunk struct {
	Number uint64
	Data   []byte
	// Checksum is cumulative: CRC-32C of the content up to the end of Data. See NextContentChecksum.
	Checksum uint32
}

// Received is the progress of a snapshot transfer from a leader, or from a read-only peer's upstream.
type Received struct {
	Snapshot Snapshot
	Next     uint64 // number of the next chunk; always below Snapshot.Chunks, as a complete snapshot is installed
	Checksum uint32 // cumulative checksum of the chunks before Next; 0 if there are none
}

// MessageType identifies the kind of a request or reply.
type MessageType uint8

// The message types. The values are sent between nodes: never renumber.
const (
	MsgPreVote MessageType = iota + 1
	MsgPreVoteReply
	MsgVote
	MsgVoteReply
	MsgAppend
	MsgAppendReply
	MsgHeartbeat
	MsgHeartbeatReply
	MsgSnapshot // one chunk
	MsgSnapshotReply
	MsgTimeoutNow // leadership transfer: campaign at once (thesis, 3.10)
	MsgTimeoutNowReply
	MsgReadIndex // a follower requests a read index from the leader
	MsgReadIndexReply
	MsgFetch // a read-only peer requests committed entries from its upstream
	MsgFetchReply
)

// IsReply reports whether t is a reply type. The bus routes a reply to the sender of the request with the same ID.
func (t MessageType) IsReply() bool { return t%2 == 0 }

// A Message is a request or reply between nodes. Field comments name the message types that use the field; it is zero
// in all others.
type Message struct {
	Type   MessageType
	Reject bool // all replies
	// Transfer, on Vote, means that the leader requested this campaign. Voters then consider it even though they have
	// recently heard from that leader.
	Transfer bool
	Checksum uint32 // Append: cumulative checksum of the entry at Index

	From NodeID
	To   NodeID
	Term uint64 // the sender's term; for MsgPreVote, the term in which it would campaign
	// ID is assigned to a request by the bus, and echoed in the reply. It is zero until the request is sent.
	ID uint64

	// Index and LogTerm identify an entry. PreVote, Vote: the sender's last entry. Append: the entry before Entries.
	// AppendReply: Index is the follower's match index on success, or the request's Index on rejection.
	Index   uint64
	LogTerm uint64

	Entries []Entry // Append
	Commit  uint64  // Append, Heartbeat: the leader's commit index; in a Heartbeat, capped at the match index

	// ConflictIndex and ConflictTerm, on a rejected AppendReply, identify where the logs may still match. This is the
	// follower's last entry with an index of at most the request's Index and a term of at most its LogTerm.
	ConflictIndex uint64
	ConflictTerm  uint64

	// ReadRound, on Append, Heartbeat, Snapshot and their replies, numbers the rounds in which the leader confirms its
	// leadership. A reply with round r was sent after all reads assigned to rounds up to r had arrived. On ReadIndex,
	// it is the follower's number for the read; the reply echoes it and carries the read index in Index.
	ReadRound uint64

	// Epoch, on Append, Heartbeat and Snapshot, is the index of the configuration entry that added the receiver.
	// Replies echo it, so that the leader can ignore replies from an earlier member with the same ID.
	Epoch uint64

	// Snapshot describes the snapshot being transferred. It is set on Snapshot messages, on a Fetch if the read-only
	// peer has received part of one, and on a FetchReply if the entries after Index have been compacted.
	Snapshot *Snapshot
	// Snapshot, FetchReply: the chunk. SnapshotReply, Fetch: Number is the next chunk that the sender needs.
	Chunk Chunk
}

// Ready is a batch of work for the driver. The driver may send Early at any time, and must do the rest in this order:
//
//  1. Store ReceivedChunks.
//  2. Install the snapshot in Install.
//  3. Persist HardState and Entries in one atomic write.
//  4. Send Messages.
//  5. Apply Committed.
//  6. Serve Reads.
//  7. Call Advance.
type Ready struct {
	HardState *HardState // nil when unchanged
	// ReceivedChunks are chunks of the snapshot being received. Chunk number 0 restarts the transfer.
	ReceivedChunks []ReceivedChunk
	// Install, if not nil, is a completely received snapshot. It replaces the log and the state, in one atomic write
	// together with HardState and before Entries are written.
	Install *Snapshot
	// Entries must be appended to the log, replacing any existing entries from Entries[0].Index on.
	Entries []Entry
	// Early holds messages that depend on no pending write, such as a leader's appends and heartbeats. They can be sent
	// in parallel with the leader's own disk write (Raft thesis, 10.2.1).
	Early     []Message
	Messages  []Message
	Committed []Entry
	Reads     []ReadState
}

// ReceivedChunk is a chunk of a snapshot that is being received.
type ReceivedChunk struct {
	Snapshot Snapshot
	Chunk    Chunk
}

// A ReadState is the result of a ReadIndex request. The read can be served once Index has been applied.
type ReadState struct {
	ID    uint64 // as given to ReadIndex
	Index uint64
	Lease bool  // served from the lease, without a heartbeat round
	Err   error // set if the read cannot be served
}

// Role is a node's role in the Raft protocol.
type Role uint8

// The roles.
const (
	Follower Role = iota
	PreCandidate
	Candidate
	Leader
)

func (r Role) String() string {
	return [...]string{"follower", "pre-candidate", "candidate", "leader"}[r]
}

// A NotLeaderError rejects a request that only the leader can serve. The request had no effect.
type NotLeaderError struct {
	Leader NodeID // empty when unknown
	Term   uint64
}

func (e *NotLeaderError) Error() string {
	if e.Leader == "" {
		return "not the leader, and none is known in term " + strconv.FormatUint(e.Term, 10)
	}
	return "not the leader; the leader of term " + strconv.FormatUint(e.Term, 10) + " is " + string(e.Leader)
}

// Status describes a node's current state, for operators, tests and checkers.
type Status struct {
	ID            NodeID
	Role          Role
	Term          uint64
	Vote          NodeID
	Leader        NodeID // empty when unknown
	Commit        uint64
	Applied       uint64
	LastIndex     uint64
	LastTerm      uint64
	LastChecksum  uint32
	Configuration Configuration
	Snapshot      uint64                  // index of the latest snapshot; 0 for none
	First         uint64                  // index of the log's first entry, or of the next entry if the log is empty
	Upstream      NodeID                  // read-only peer: the node that it fetches from
	Transferee    NodeID                  // leader: the target of a leadership transfer; empty if none
	Progress      map[NodeID]PeerProgress // set only on a leader
	Ticks         uint64                  // ticks since the core started
	ElectionTicks int                     // as configured
}

// PeerProgress is a leader's view of a peer's replication progress.
type PeerProgress struct {
	Match        uint64 `json:"match"`
	Next         uint64 `json:"next"`
	State        string `json:"state"` // probe, replicate or snapshot
	InFlight     int    `json:"in_flight"`
	RecentActive bool   `json:"recent_active"`
	SilentTicks  uint64 `json:"silent_ticks"` // ticks since the peer's last response
}
