// Package actionlog defines the action log: a record of everything that a cluster's nodes did, written by both the
// simulator and real nodes. It renders the log as a transcript or a sequence diagram. docs/node/action-log.md describes
// the file format. The package depends only on the Raft core's types.
package actionlog

import (
	"time"

	"coup/raftnode/raft"
)

// Kind is the type of an action. The comment on each kind names the fields of Action that it uses.
type Kind string

// Actions of a node.
const (
	// The process started. Uses Term, Vote, Index (the log's last index), the active Configuration, Upstreams,
	// ElectionTicks and LeaseDrift.
	Start Kind = "start"
	Stop  Kind = "stop" // the process is exiting; Text is the reason
	Term  Kind = "term" // the node moved to Term
	Role  Kind = "role" // Role or Leader changed in Term; Text is the cause
	// Term is durable. For a node that joined with an empty disk, Index is raft.HardState.Joined.
	Save Kind = "save"
	// Persisting the term, vote or log failed; Text is the reason. The node must exit without sending anything more.
	Unsaved    Kind = "unsaved"
	Vote       Kind = "vote"       // the vote for Vote in Term is durable
	Send       Kind = "send"       // the node sent Message
	Receive    Kind = "receive"    // the node received Message
	Unanswered Kind = "unanswered" // the bus reported no reply to Message; Text is the reason
	// Entries are durable in the log. Index is the index of the last configuration entry among them.
	Append        Kind = "append"
	Truncate      Kind = "truncate"      // the entries after Index were replaced by another leader's
	Commit        Kind = "commit"        // the commit index advanced to Index
	Configuration Kind = "configuration" // Configuration, at Index, reached State
	Apply         Kind = "apply"         // Entries were applied to the state machine
	Capture       Kind = "capture"       // the node started a snapshot at Index
	Snapshot      Kind = "snapshot"      // the node completed a snapshot at Index and Term, with Configuration
	// A received snapshot at Index and Term replaced the log and the state. Configuration is active from then on.
	Install  Kind = "install"
	Compact  Kind = "compact"  // the entries up to Index, which a snapshot covers, were discarded
	Read     Kind = "read"     // the node may serve a read at Index; Text is the key
	Transfer Kind = "transfer" // the node started a requested leadership transfer to Peer
)

// Actions of clients.
const (
	Request Kind = "request" // Client's request, described by Text, arrived at Node
	Answer  Kind = "answer"  // Client's request completed; Text is the outcome, and Node the last node tried
)

// Faults of nodes and of the network.
const (
	Crash     Kind = "crash"     // Node's process died, and may have lost unsynced data; Text is the reason
	Pause     Kind = "pause"     // Node's process was paused
	Resume    Kind = "resume"    // Node's process was resumed
	Lose      Kind = "lose"      // Message was lost; Text is the reason
	Duplicate Kind = "duplicate" // Message will be delivered twice
	Cut       Kind = "cut"       // a partition blocks messages from Node to Peer
	Heal      Kind = "heal"      // messages from Node reach Peer again
	Disk      Kind = "disk"      // Text describes a fault of Node's disk
)

// Annotations.
const (
	Violation Kind = "violation" // an invariant was violated; Text describes it
	Note      Kind = "note"      // Text, about Node if that is set
)

// Kinds returns all kinds, in the order of the schema.
func Kinds() []Kind {
	return []Kind{
		Start, Stop, Term, Role, Save, Unsaved, Vote, Send, Receive, Unanswered, Append, Truncate, Commit, Configuration,
		Apply, Capture, Transfer,
		Snapshot, Install, Compact, Read, Request, Answer, Crash, Pause, Resume, Lose, Duplicate, Cut,
		Heal, Disk, Violation, Note,
	}
}

// The states of a configuration, which is active from the moment it is appended (Raft thesis, 4.1).
const (
	Appended   = "appended"
	Committed  = "committed"
	RolledBack = "rolled back" // its entry was truncated; Configuration is the one that is active again
)

// An Action is one event in the log. Fields that its kind does not use are empty, except that Term may be set to the
// node's term.
type Action struct {
	Number uint64        `json:"number"` // starts at 1; a gap means that the writer dropped actions
	Time   time.Duration `json:"time"`   // nanoseconds since the log started; virtual time in the simulator
	// Began is the log's start in Unix nanoseconds. It is set in the first action of a real node's process.
	Began int64 `json:"began,omitzero"`
	Kind  Kind  `json:"kind"`

	Node          raft.NodeID         `json:"node,omitzero"` // empty if the action concerns no single node
	Tick          uint64              `json:"tick,omitzero"` // for a node's own actions: ticks since it started
	Term          uint64              `json:"term,omitzero"`
	Role          string              `json:"role,omitzero"`   // as formatted by raft.Role
	Leader        raft.NodeID         `json:"leader,omitzero"` // empty if unknown
	Vote          raft.NodeID         `json:"vote,omitzero"`   // empty if the node has not voted
	Index         uint64              `json:"index,omitzero"`
	Entries       []Run               `json:"entries,omitempty"`
	State         string              `json:"state,omitzero"`
	Configuration *raft.Configuration `json:"configuration,omitempty"`
	Message       *Message            `json:"message,omitempty"`
	Peer          raft.NodeID         `json:"peer,omitzero"`
	Client        string              `json:"client,omitzero"` // empty if unknown
	Text          string              `json:"text,omitzero"`

	Upstreams     []raft.NodeID `json:"upstreams,omitempty"`     // raft.Config.Upstreams
	ElectionTicks int           `json:"election_ticks,omitzero"` // raft.Config.ElectionTicks
	LeaseDrift    int           `json:"lease_drift,omitzero"`    // raft.Config.LeaseDrift
}

// A Run is a range of consecutive log entries with the same term.
type Run struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Term  uint64 `json:"term"`
}

// Runs summarizes the indexes and terms of entries.
func Runs(entries []raft.Entry) []Run {
	var runs []Run
	for i := range entries {
		e := &entries[i]
		if n := len(runs); n > 0 && runs[n-1].Term == e.Term && runs[n-1].Last+1 == e.Index {
			runs[n-1].Last = e.Index
			continue
		}
		runs = append(runs, Run{e.Index, e.Index, e.Term})
	}
	return runs
}

// A Message is the summary of a raft.Message. Fields that its type does not use are zero.
type Message struct {
	Type string      `json:"type"` // as returned by TypeName
	From raft.NodeID `json:"from"`
	To   raft.NodeID `json:"to"`
	// ID is assigned to a request by its sender, and echoed in the reply. Together with From, To and Type, it
	// identifies the message.
	ID      uint64 `json:"id,omitzero"`
	Term    uint64 `json:"term,omitzero"`
	Index   uint64 `json:"index,omitzero"`
	LogTerm uint64 `json:"log_term,omitzero"`
	Entries []Run  `json:"entries,omitempty"`
	Commit  uint64 `json:"commit,omitzero"`
	Reject  bool   `json:"reject,omitzero"`
	// Transfer, on a vote request, means that the leader requested the campaign.
	Transfer bool `json:"transfer,omitzero"`

	ConflictIndex uint64 `json:"conflict_index,omitzero"`
	ConflictTerm  uint64 `json:"conflict_term,omitzero"`

	Snapshot uint64 `json:"snapshot,omitzero"` // the snapshot's index, if a chunk is sent or requested
	Chunk    uint64 `json:"chunk,omitzero"`    // number of that chunk, from 0
}

var typeNames = [...]string{
	raft.MsgPreVote: "pre-vote", raft.MsgPreVoteReply: "pre-vote-reply", raft.MsgVote: "vote",
	raft.MsgVoteReply: "vote-reply",
	raft.MsgAppend:    "append", raft.MsgAppendReply: "append-reply", raft.MsgHeartbeat: "heartbeat",
	raft.MsgHeartbeatReply: "heartbeat-reply",
	raft.MsgSnapshot:       "snapshot", raft.MsgSnapshotReply: "snapshot-reply", raft.MsgTimeoutNow: "timeout-now",
	raft.MsgTimeoutNowReply: "timeout-now-reply",
	raft.MsgReadIndex:       "read-index", raft.MsgReadIndexReply: "read-index-reply", raft.MsgFetch: "fetch",
	raft.MsgFetchReply: "fetch-reply",
}

// TypeName returns the action log's name for a message type.
func TypeName(t raft.MessageType) string { return typeNames[t] }

// Summary returns the summary of m for the log.
func Summary(m *raft.Message) *Message {
	s := &Message{
		Type: TypeName(m.Type), From: m.From, To: m.To, ID: m.ID, Term: m.Term, Index: m.Index, LogTerm: m.LogTerm,
		Entries: Runs(m.Entries), Commit: m.Commit, Reject: m.Reject, ConflictIndex: m.ConflictIndex,
		ConflictTerm: m.ConflictTerm,
		Chunk:        m.Chunk.Number, Transfer: m.Transfer,
	}
	if m.Snapshot != nil {
		s.Snapshot = m.Snapshot.Index
	}
	return s
}

// A Log numbers and timestamps actions, and passes them to a sink. It is not safe for concurrent use.
type Log struct {
	now  func() time.Duration
	sink func(Action)
	last uint64
}

// New returns an empty log. now returns the time since the log started.
func New(now func() time.Duration, sink func(Action)) *Log { return &Log{now: now, sink: sink} }

// Add records an action at the current time.
func (l *Log) Add(a Action) {
	l.last++
	a.Number, a.Time = l.last, l.now()
	l.sink(a)
}
