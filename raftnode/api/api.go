// Package api defines the JSON requests and responses of a node's HTTP API. The server and the client share these
// types.
//
// docs/node/api.md lists the routes, and openapi.json gives the request and response type of each. Every failed request
// returns an ErrorReply. Every response has an X-Request-Id header.
package api

import (
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// RequestIDHeader is the header that identifies a request, both in its response and in the node's log. The client may
// choose an ID of up to 64 printable ASCII characters; otherwise the node generates one. A gRPC client names its stream
// with metadata of the same key, and its requests are then identified as NAME-ID.
const RequestIDHeader = "X-Request-Id"

// WriteRequest is the body of PUT /kv/{key} and of PUT /lists/{list}. Value is required and may be empty.
type WriteRequest struct {
	Value *string `json:"value"`
	// IfRevision makes the write conditional on the key's current revision. 0 requires the key to be absent.
	IfRevision *uint64 `json:"if_revision,omitempty"`
	// LivesWith attaches the key to a session. The key is deleted when that session ends, unless it has been modified
	// since.
	LivesWith uint64 `json:"lives_with,omitempty"`
	InSession
}

// CASRequest is the body of POST /kv/{key}/cas. Both fields are required and may be empty.
type CASRequest struct {
	Expect *string `json:"expect"`
	Value  *string `json:"value"`
	InSession
}

// DeleteRequest is the body of DELETE /kv/{key} and of DELETE /lists/{list}.
type DeleteRequest struct {
	// IfRevision makes the delete conditional on the key's current revision.
	IfRevision *uint64 `json:"if_revision,omitempty"`
	InSession
}

// InSession makes a request part of a session, so that it takes effect at most once however often it is sent. Set all
// three fields or none. A duplicate request gets the original response, marked as repeated.
type InSession struct {
	Session *uint64 `json:"session,omitempty"` // session ID returned by POST /sessions
	// Sequence numbers the session's requests, starting at 1. Requests may arrive in any order. The cluster keeps at
	// most 256 responses above Acked, with at most 1 MiB of values in total.
	Sequence *uint64 `json:"sequence,omitempty"`
	// Acked declares that the client has received the responses to all requests up to this sequence number and will not
	// resend them. It must be less than Sequence.
	Acked *uint64 `json:"acked,omitempty"`
}

// SessionRequest is the body of POST /sessions.
type SessionRequest struct {
	// TTL is the session's idle timeout in milliseconds, and must be at least 1. It is measured in log time, which
	// advances only while there is a leader. A session never expires before it has been idle for longer than TTL.
	TTL *uint64 `json:"ttl_ms"`
}

// SessionAnswer is the response to a successful session request.
type SessionAnswer struct {
	Session uint64      `json:"session"`
	Index   uint64      `json:"index"` // as in Answer
	Term    uint64      `json:"term"`
	Node    raft.NodeID `json:"node"`
}

// MostTouched is the maximum number of sessions that one request can keep alive.
const MostTouched = 1000

// TouchRequest is the body of PUT /sessions, which keeps up to 1000 sessions alive.
type TouchRequest struct {
	Sessions []uint64 `json:"sessions"`
}

// TouchAnswer lists the requested sessions that have already ended. The others are extended by their TTL.
type TouchAnswer struct {
	Ended []uint64    `json:"ended"`
	Index uint64      `json:"index"` // as in Answer
	Term  uint64      `json:"term"`
	Node  raft.NodeID `json:"node"`
}

// List is an ephemeral list. Each item belongs to an open session and is removed when that session ends.
type List struct {
	List  string `json:"list"`
	Items []Item `json:"items"` // in order of insertion
	// Changed is the index of the last log entry that changed any list. Start watching this list from that index.
	Changed uint64      `json:"changed"`
	Index   uint64      `json:"index"` // as in Answer
	Term    uint64      `json:"term"`
	Node    raft.NodeID `json:"node"`
	Lease   bool        `json:"lease,omitempty"`
}

// Item is one session's element in a list.
type Item struct {
	Value string `json:"value"`
	// Index is the index of the log entry that added the item. It is higher than that of every earlier item, so it can
	// serve as a fencing token.
	Index uint64 `json:"index"`
}

// Answer is the response to a successful request. For a request on a list item, the key is the list's name, the value
// is the item's value, and the revision is the item's index.
type Answer struct {
	Key      string      `json:"key"`
	Value    string      `json:"value"`    // the key's value after the request; empty for a deleted key
	Revision uint64      `json:"revision"` // index of the log entry that wrote Value or deleted the key
	Index    uint64      `json:"index"`    // the node's applied index when it responded
	Term     uint64      `json:"term"`     // the node's term when it responded
	Node     raft.NodeID `json:"node"`     // the node that responded
	// Repeated is true if the request had already taken effect, and this is the original response.
	Repeated bool `json:"repeated,omitempty"`
	// Lease is true if a lease read was served from the leader's lease. A leader without a lease confirms its
	// leadership with a quorum, as for any linearizable read.
	Lease bool `json:"lease,omitempty"`
}

// Configuration is the cluster membership as known to the responding node.
type Configuration struct {
	raft.Configuration
	Index uint64 `json:"index"` // index of the configuration's entry, or of the log's base if the log has no such entry
	// Committed is true if the configuration can no longer be rolled back. The cluster leaves a joint configuration as
	// soon as it is committed.
	Committed bool        `json:"committed"`
	Commit    uint64      `json:"commit"` // the node's commit index
	Term      uint64      `json:"term"`
	Leader    raft.NodeID `json:"leader,omitempty"`
	LeaderURL string      `json:"leader_url,omitempty"`
	Node      raft.NodeID `json:"node"`
	// ClientURLs holds the members' client URLs, as far as the node knows them. It may be absent.
	ClientURLs map[raft.NodeID]string `json:"client_urls,omitempty"`
}

// ChangeRequest is the body of POST /raft/members. Its membership changes are applied atomically.
type ChangeRequest struct {
	Changes []confchange.Change `json:"changes"`
}

// ChangeAnswer reports that a membership change is complete. A node that was added as a voter remains a learner until
// it has caught up.
type ChangeAnswer struct {
	Configuration raft.Configuration `json:"configuration"` // the active configuration at the time of the response
	Index         uint64             `json:"index"`         // the node's applied index when it responded
	Term          uint64             `json:"term"`
	Node          raft.NodeID        `json:"node"`
}

// TransferRequest is the body of POST /raft/transfer.
type TransferRequest struct {
	To raft.NodeID `json:"to"`
}

// LeadershipAnswer reports that the responding node is no longer the leader. Leader is its successor, or empty if the
// election is still in progress.
type LeadershipAnswer struct {
	Leader raft.NodeID `json:"leader,omitempty"`
	Term   uint64      `json:"term"`
	Node   raft.NodeID `json:"node"`
}

// SnapshotAnswer reports that the responding node has a snapshot covering everything it had applied.
type SnapshotAnswer struct {
	Index uint64      `json:"index"` // index of the last entry that the snapshot covers
	First uint64      `json:"first"` // index of the log's first entry, or of the next entry if the log is empty
	Term  uint64      `json:"term"`
	Node  raft.NodeID `json:"node"`
}

// ErrorReply is the body of every error response.
type ErrorReply struct {
	Error Error `json:"error"`
}

// Error describes why a request failed. A rejection by the state machine (KeyNotFound, CASMismatch) comes from a log
// entry or a linearizable read, and carries the same information as an Answer.
type Error struct {
	Type    ErrorType `json:"type"`
	Message string    `json:"message"`
	// Definite guarantees that the request had no effect and never will. If it is false, the request may have taken
	// effect, or may still do so.
	Definite bool `json:"definite"`

	Leader    raft.NodeID `json:"leader,omitempty"`     // not_leader: the leader, if known
	LeaderURL string      `json:"leader_url,omitempty"` // the leader's URL, according to the responding node
	Key       string      `json:"key,omitempty"`
	Value     *string     `json:"value,omitempty"` // cas_mismatch: the key's current value
	Revision  uint64      `json:"revision,omitempty"`
	Index     uint64      `json:"index,omitempty"`
	Term      uint64      `json:"term,omitempty"`
	Node      raft.NodeID `json:"node,omitempty"` // the node that responded
	// Lease is true if key_not_found was served from the leader's lease.
	Lease bool `json:"lease,omitempty"`
	// Repeated is true if key_not_found or cas_mismatch is the stored response to an earlier attempt.
	Repeated bool `json:"repeated,omitempty"`

	// change_in_flight: the latest configuration logged by the change in progress. Index is its entry's index.
	Configuration *raft.Configuration `json:"configuration,omitempty"`
	// lagging: the learner's replication progress.
	Lag *Lag `json:"lag,omitempty"`
	// change_refused: the unresponsive voters, if the responsive ones would not be a majority after the change.
	Silent []raft.NodeID `json:"silent,omitempty"`
	// change_refused: the invalid change. It is omitted if the request was rejected as a whole.
	Change *confchange.Change `json:"change,omitempty"`

	// RequestID equals the response's X-Request-Id header. It may be absent.
	RequestID string `json:"request_id,omitempty"`
}

// Lag describes how far a learner is behind its leader.
type Lag struct {
	Node  raft.NodeID `json:"node"`
	Match uint64      `json:"match"` // index of the last entry that the learner is known to have
	Last  uint64      `json:"last"`  // index of the leader's last entry
}

// ErrorType identifies the reason for an error. Its values are part of the API.
type ErrorType string

// The error types, with their HTTP status and whether they are definite.
const (
	NotLeader   ErrorType = "not_leader"    // 421, definite: only the leader serves this request
	KeyNotFound ErrorType = "key_not_found" // 404, definite: the key is absent
	CASMismatch ErrorType = "cas_mismatch"  // 412, definite: the key has another value or revision
	Superseded  ErrorType = "superseded"    // 409, definite: another leader's entry replaced this one
	BadRequest  ErrorType = "bad_request"   // 400, definite: malformed key, body or parameter
	TooLarge    ErrorType = "too_large"     // 413, definite: the body or the key is too large
	NoRoute     ErrorType = "no_route"      // 404, definite: unknown path or unsupported method
	Overloaded  ErrorType = "overloaded"    // 503, definite: the queue is full
	// Forbidden: 403, definite: the request lacks the credentials or encryption that the node requires, or is a
	// cross-site browser request.
	Forbidden ErrorType = "forbidden"
	// DiskFull: 507, definite: the leader's disk is nearly full. Requests that do not grow the state, such as
	// deletions, are still accepted.
	DiskFull ErrorType = "disk_full"
	// SessionExpired: 410, definite for this attempt: the session has ended or never existed. An earlier attempt with
	// the same sequence number may have taken effect; no later one will.
	SessionExpired ErrorType = "session_expired"
	// SequenceForgotten: 409, definite for this attempt: the response for this sequence number was discarded, because
	// the client acknowledged it or too many requests followed it. An earlier attempt may have taken effect; no later
	// one will.
	SequenceForgotten ErrorType = "sequence_forgotten"
	// SessionFull: 409, definite: the session has reached its limit of list items or keys.
	SessionFull ErrorType = "session_full"
	NoSession   ErrorType = "no_session" // 409, definite: the session named by LivesWith is not open
	// Compacted: 410, definite: the node no longer has the changes after this revision, or the requested listing. List
	// the keys again.
	Compacted ErrorType = "compacted"
	// Timeout: 504. It is definite for a read, and for a write that timed out before it was proposed.
	Timeout ErrorType = "timeout"
	// NotReady: 503, definite: the node has not joined the cluster yet, or the leader has not yet committed an entry in
	// its term. Retry shortly. Status.Waiting explains what the node is waiting for.
	NotReady ErrorType = "not_ready"
	// ChangeInFlight: 409, definite: another membership change is in progress. Error.Configuration and Error.Index
	// describe it.
	ChangeInFlight ErrorType = "change_in_flight"
	// Lagging: 409, definite: a learner cannot be promoted until it has caught up. Error.Lag gives its progress.
	Lagging ErrorType = "lagging"
	// ChangeRefused: 422, definite: the membership change is invalid or would make the cluster unavailable. The message
	// gives the reason.
	ChangeRefused ErrorType = "change_refused"
	// Transferring: 503, definite: a leadership transfer is in progress. Retry at the next leader.
	Transferring ErrorType = "transferring"
	// TransferRefused: 409, definite: the target node cannot become the leader. The message gives the reason.
	TransferRefused ErrorType = "transfer_refused"
	// TransferFailed: 504: the leader aborted the transfer after an election timeout. It is not definite, because the
	// target may already have been told to campaign.
	TransferFailed ErrorType = "transfer_failed"
	// SnapshotCurrent: 409, definite: a snapshot is in progress, or nothing has been applied since the last one.
	SnapshotCurrent ErrorType = "snapshot_current"
	// NothingToTruncate: 409, definite: the log has no entries that the latest snapshot covers.
	NothingToTruncate ErrorType = "nothing_to_truncate"
	// Unavailable: 503, the node is stopping. Definite under the same conditions as Timeout.
	Unavailable ErrorType = "unavailable"
)

// Status is a node's report of its own state.
type Status struct {
	ID            raft.NodeID        `json:"id"`
	Role          string             `json:"role"` // follower, pre-candidate, candidate or leader
	Term          uint64             `json:"term"`
	Vote          raft.NodeID        `json:"vote"`   // empty if the node has not voted in this term
	Leader        raft.NodeID        `json:"leader"` // empty when unknown
	LeaderURL     string             `json:"leader_url,omitempty"`
	Commit        uint64             `json:"commit"`
	Applied       uint64             `json:"applied"`
	LastIndex     uint64             `json:"last_index"`
	LastTerm      uint64             `json:"last_term"`
	LastChecksum  uint32             `json:"last_checksum"` // cumulative checksum of the log at LastIndex
	Configuration raft.Configuration `json:"configuration"`
	// ConfigurationIndex is the index of the configuration's entry. The configuration is committed if this is at most
	// Commit.
	ConfigurationIndex uint64      `json:"configuration_index"`
	Snapshot           uint64      `json:"snapshot"`           // last index covered by the latest snapshot; 0 if there is none
	First              uint64      `json:"first"`              // index of the log's first entry, or of the next entry if the log is empty
	Upstream           raft.NodeID `json:"upstream,omitempty"` // on a read-only peer: the node that it replicates from
	StateHash          uint64      `json:"state_hash"`         // hash of the state at Applied; equal on all nodes at the same index
	// StateHashHex is StateHash as 16 hexadecimal digits, for JSON parsers such as JavaScript's and jq's that round
	// numbers above 2^53. It may be absent.
	StateHashHex string `json:"state_hash_hex,omitempty"`
	Sessions     int    `json:"sessions"` // number of open sessions
	// Level is the version of the rules by which the cluster applies entries, and LatestLevel is the highest version
	// that this node supports. The leader raises Level once all members support a higher one. Both may be absent.
	Level       uint64 `json:"level,omitempty"`
	LatestLevel uint64 `json:"latest_level,omitempty"`
	Standing
	// replication progress of each peer; set only by a leader
	Progress map[raft.NodeID]raft.PeerProgress `json:"progress,omitempty"`
	// Survives is the number of further voter failures that the cluster can tolerate while still serving reads and
	// writes. Only a leader sets it.
	Survives *int         `json:"survives_failures,omitempty"`
	Reigns   []Leadership `json:"reigns"` // terms in which this process was the leader, oldest first; at most 64
	Disk     *Disk        `json:"disk,omitempty"`
	UptimeNS int64        `json:"uptime_ns"`
	PID      int          `json:"pid"`
	Version  string       `json:"version,omitempty"`
}

// Disk describes the free space on a node's disk.
type Disk struct {
	Free    uint64 `json:"free"`    // bytes
	Reserve uint64 `json:"reserve"` // the disk is low when it has fewer free bytes than this
	Low     bool   `json:"low"`     // if true, a leader rejects writes with disk_full
}

// Standing describes a node's relationship to its cluster, and any problems with it that an operator should know about.
type Standing struct {
	Phase Phase `json:"phase"`
	// Waiting explains what the node is waiting for and what would unblock it. It is empty if the node is not waiting.
	Waiting string `json:"waiting,omitempty"`
	// Founders lists the initial members that the node was configured with. It is set in the phases blank and founded.
	Founders []raft.NodeID `json:"founders,omitempty"`
	// Cluster is the cluster ID, or 0 if unknown. In phase blank, it is the ID that the node would give to a new
	// cluster.
	Cluster uint64 `json:"cluster,omitempty"`
	// Foreign lists the nodes that recently rejected this node, or were rejected by it, because they belong to another
	// cluster. It maps each to its cluster ID.
	Foreign map[raft.NodeID]uint64 `json:"foreign,omitempty"`
	// Disagreements describes conflicts between the command line and the stored state, which takes precedence. It also
	// explains the entries in Foreign.
	Disagreements []string `json:"disagreements,omitempty"`
}

// Phase is a stage in a node's membership lifecycle. Its values are part of the API.
type Phase string

// The phases. Up to and including PhaseFounded, the node rejects all requests except /raft/status and /metrics with
// not_ready.
const (
	PhaseBlank   Phase = "blank"   // empty disk; the node will be an initial member
	PhaseJoining Phase = "joining" // empty disk; the node has not yet confirmed that it may wait to be added
	PhaseFounded Phase = "founded" // an initial member, waiting for all the others to bootstrap
	PhaseOutside Phase = "outside" // running, and waiting to be added as a member
	PhaseMember  Phase = "member"
	PhaseRemoved Phase = "removed" // a former member whose removal the leader has confirmed
)

// Leadership records a term in which this process was the leader.
type Leadership struct {
	Term uint64 `json:"term"`
	Over bool   `json:"over"`
}

// Health is the response to GET /healthz. Receiving it shows that the node's event loop is running.
type Health struct {
	ID          raft.NodeID `json:"id"`
	LeaderKnown bool        `json:"leader_known"`
	Leader      raft.NodeID `json:"leader,omitempty"`
	Term        uint64      `json:"term"`
}
