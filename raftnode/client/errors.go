package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"

	"coup/raftnode/api"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// The error types that the client generates itself, in addition to those in package api.
const (
	// Unreachable means that nothing was sent. It is definite.
	Unreachable api.ErrorType = "unreachable"
	// ConnectionLost means that the request may have been sent, but no complete response arrived. It is not definite
	// for a request that changes state.
	ConnectionLost api.ErrorType = "connection_lost"
	// BadReply means that the response is not a valid response from the node. It is not definite for a request that
	// changes state.
	BadReply api.ErrorType = "bad_reply"
	// UnknownNode means that the client has no URL for the node. It is definite.
	UnknownNode api.ErrorType = "unknown_node"
)

// An Error describes a failed operation. All operations in this package return errors of type *Error.
type Error struct {
	Type    api.ErrorType
	Message string
	// Definite guarantees that the operation had no effect and never will. Errors from reads are always definite. If it
	// is false, the operation may have taken effect, or may still do so.
	Definite bool
	Node     string // the last node that was tried

	Status int    // HTTP status; 0 if no response arrived
	Leader string // for api.NotLeader: the leader, if known
	// LeaderURL is the leader's URL according to the responding node, or empty if that node does not know it.
	LeaderURL string
	Value     *string
	Revision  uint64 // with Value, Index and Term: the state reported in a rejection
	Index     uint64
	Term      uint64
	Lease     bool // for api.KeyNotFound: the read was served from the leader's lease
	// Repeated is true if this rejection is the stored response to an earlier attempt.
	Repeated bool
	// Sequence is the command's sequence number in its session, or 0 outside a session. While the outcome is unknown,
	// pass it to Session.Retry to resend the command.
	Sequence uint64
	// RequestID identifies the request in the node's log. It is empty if nothing was sent.
	RequestID string
	// Details of a rejected membership change; see api.Error.
	Configuration *raft.Configuration
	Lag           *api.Lag
	Change        *confchange.Change
	Silent        []raft.NodeID
	Err           error // the underlying cause, if the error did not come from the node
}

func (e *Error) Error() string {
	effect := "definite"
	if !e.Definite {
		effect = "effect unknown"
		if e.RequestID != "" {
			effect += ", request " + e.RequestID
		}
	}
	return fmt.Sprintf("%s: %s (node %s, %s)", e.Type, e.Message, e.Node, effect)
}

func (e *Error) Unwrap() error { return e.Err }

// of sets the error's RequestID, unless nothing was sent, and returns e.
func (e *Error) of(sender string, number uint64) *Error {
	if e.Type != Unreachable {
		e.RequestID = requestID(sender, number)
	}
	return e
}

// requestID formats a request ID. The sender is the client's name for HTTP, and the stream's name for gRPC.
func requestID(sender string, number uint64) string {
	return sender + "-" + strconv.FormatUint(number, 10)
}

// newSender returns a random, unique name for a client or a stream.
func newSender() string { return fmt.Sprintf("%016x", rand.Uint64()) }

// NotSent wraps err to mark that no part of the request was sent, or ever will be.
func NotSent(err error) error { return &unsentError{err} }

// Failed returns the Error for a transport failure, in which no complete response arrived. effect is true if the
// request can change state.
func Failed(node string, effect bool, err error) *Error {
	e := &Error{Type: ConnectionLost, Message: err.Error(), Definite: !effect, Node: node, Err: err}
	if _, unsent := errors.AsType[*unsentError](err); unsent {
		e.Type, e.Definite = Unreachable, true
	} else if timeout, is := errors.AsType[net.Error](err); errors.Is(err, context.DeadlineExceeded) ||
		is && timeout.Timeout() {
		e.Type = api.Timeout
	}
	return e
}

// known is the set of error types for which the client trusts a node's Definite flag.
var known = map[api.ErrorType]bool{
	api.NotLeader: true, api.KeyNotFound: true, api.CASMismatch: true, api.Superseded: true,
	api.BadRequest: true, api.TooLarge: true, api.NoRoute: true, api.Overloaded: true,
	api.Timeout: true, api.Unavailable: true, api.SessionExpired: true, api.SequenceForgotten: true,
	api.NotReady: true, api.ChangeInFlight: true, api.Lagging: true, api.ChangeRefused: true, api.Transferring: true,
	api.TransferRefused: true, api.TransferFailed: true, api.SnapshotCurrent: true,
	api.NothingToTruncate: true, api.SessionFull: true, api.NoSession: true, api.Compacted: true,
	api.DiskFull: true, api.Forbidden: true,
}

// refusal parses an error response. An unrecognized response becomes BadReply, which is not definite for a request that
// changes state.
func refusal(node string, effect bool, status int, content []byte) *Error {
	var reply api.ErrorReply
	if err := json.Unmarshal(content, &reply); err != nil || !known[reply.Error.Type] {
		return &Error{
			Type: BadReply, Message: fmt.Sprintf("HTTP status %d: %.80q", status, strings.TrimSpace(string(content))),
			Definite: !effect, Node: node, Status: status, Err: err,
		}
	}
	return Refused(node, effect, status, reply.Error)
}

// Refused converts a node's error response to an Error. effect is true if the request can change state; if it is false,
// the error is definite regardless of the response.
func Refused(node string, effect bool, status int, r api.Error) *Error {
	return &Error{
		Type: r.Type, Message: r.Message, Definite: r.Definite || !effect, Node: node, Status: status,
		Leader: string(r.Leader), LeaderURL: r.LeaderURL,
		Value: r.Value, Revision: r.Revision, Index: r.Index, Term: r.Term, Repeated: r.Repeated, Lease: r.Lease,
		Configuration: r.Configuration, Lag: r.Lag, Change: r.Change, Silent: r.Silent,
	}
}

// Elsewhere returns the leader to which this error redirects the request. It returns "" unless the error is a definite
// api.NotLeader that names another node.
func (e *Error) Elsewhere() string {
	if e.Type != api.NotLeader || !e.Definite || e.Leader == e.Node {
		return ""
	}
	return e.Leader
}
