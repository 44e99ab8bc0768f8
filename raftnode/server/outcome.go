package server

import (
	"cmp"
	"errors"
	"net/http"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
)

// statuses maps error types to HTTP status codes. Unlisted types use http.StatusConflict.
var statuses = map[api.ErrorType]int{
	api.BadRequest: http.StatusBadRequest, api.Forbidden: http.StatusForbidden, api.NoRoute: http.StatusNotFound,
	api.KeyNotFound: http.StatusNotFound, api.SessionExpired: http.StatusGone, api.Compacted: http.StatusGone,
	api.CASMismatch: http.StatusPreconditionFailed, api.TooLarge: http.StatusRequestEntityTooLarge,
	api.NotLeader: http.StatusMisdirectedRequest, api.ChangeRefused: http.StatusUnprocessableEntity,
	api.Overloaded: http.StatusServiceUnavailable, api.Unavailable: http.StatusServiceUnavailable,
	api.NotReady: http.StatusServiceUnavailable, api.Transferring: http.StatusServiceUnavailable,
	api.Timeout: http.StatusGatewayTimeout, api.TransferFailed: http.StatusGatewayTimeout,
	api.DiskFull: http.StatusInsufficientStorage,
}

// StatusOf returns the HTTP status for an error, or 200 if refusal is nil.
func StatusOf(refusal *api.Error) int {
	if refusal == nil {
		return http.StatusOK
	}
	return cmp.Or(statuses[refusal.Type], http.StatusConflict)
}

// Outcome converts the replica's result into a response or an error for the client. key is empty for a session request.
// read is true if the request changes nothing, which makes any error definite. Outcome does no I/O, so simulated nodes
// can also use it.
func Outcome(node raft.NodeID, key string, read bool, r replica.Result, err error) (*api.Answer, *api.Error) {
	if err == nil && r.Code == fsm.OK {
		return &api.Answer{
			Key: key, Value: r.Value, Revision: r.Revision, Index: r.Index, Term: r.Term, Node: r.Node,
			Repeated: r.Repeated, Lease: r.Lease,
		}, nil
	}
	var e *api.Error
	if err == nil {
		e = refusedByState(r)
	} else {
		e = failed(err, read)
	}
	e.Key, e.Node = key, cmp.Or(e.Node, node)
	return nil, e
}

// Unanswered returns the error for a request that the node abandoned because it is stopping or the request timed out.
// begun is true if the request had reached the replica, in which case it may still take effect.
func Unanswered(stopping, begun bool) error {
	return &unansweredError{stopping: stopping, definite: !begun}
}

// refusals maps the state machine's result codes to API errors.
var refusals = map[fsm.Code]*api.Error{
	fsm.NotFound:          refused(api.KeyNotFound, "there is no such key"),
	fsm.Mismatch:          refused(api.CASMismatch, "the key holds another value"),
	fsm.SessionExpired:    refused(api.SessionExpired, "the session does not exist or has expired"),
	fsm.SequenceForgotten: refused(api.SequenceForgotten, "the response for this sequence number is no longer stored"),
	fsm.Overloaded: refused(api.Overloaded,
		"the cluster's limit on sessions or their data is reached: run raftnode sessions to see who holds them"),
	fsm.Full: refused(api.SessionFull, "a session can have at most %d items, of %d bytes in total", fsm.MaxItems,
		fsm.MaxItemBytes),
	fsm.TooMuch: refused(api.TooLarge, "a transaction can delete at most %d keys by prefix, and read at most %d bytes",
		fsm.MaxRemoved, fsm.MaxOutcomeBytes),
	fsm.NoSession: refused(api.NoSession, "the session in lives_with is not open"),
	fsm.Forgotten: refused(api.Compacted,
		"the changes after this revision, or this listing, are no longer stored: list the keys again"),
}

// refusedByState returns the error for a command or query that the state machine rejected.
func refusedByState(r replica.Result) *api.Error {
	e := *cmp.Or(refusals[r.Code], refusals[fsm.NotFound])
	e.Revision, e.Index, e.Term, e.Node, e.Repeated, e.Lease = r.Revision, r.Index, r.Term, r.Node, r.Repeated, r.Lease
	if r.Code == fsm.Mismatch {
		e.Value = &r.Value
	}
	return &e
}

// refusedOrder returns the API error for a rejected admin command, or nil if err is not specific to admin commands.
func refusedOrder(err error) *api.Error {
	e := refused("", "%v", err)
	var inFlight *raft.ChangeInFlightError
	var lagging *raft.LaggingError
	var change *confchange.RefusedError
	var transfer *raft.TransferRefusedError
	var silent *silentError
	switch {
	case errors.As(err, &silent):
		e.Type, e.Silent = api.ChangeRefused, silent.silent
	case errors.Is(err, raft.ErrNotReady), errors.Is(err, replica.ErrMembersUnknown):
		e.Type = api.NotReady
	case errors.As(err, &inFlight):
		e.Type, e.Index, e.Configuration = api.ChangeInFlight, inFlight.Index, &inFlight.Configuration
	case errors.As(err, &lagging):
		e.Type, e.Lag = api.Lagging, &api.Lag{Node: lagging.Node, Match: lagging.Match, Last: lagging.Last}
	case errors.As(err, &change):
		e.Type = api.ChangeRefused
		if change.Change != (confchange.Change{}) {
			e.Change = &change.Change
		}
	case errors.As(err, &transfer):
		e.Type = api.TransferRefused
	case errors.Is(err, errTransferFailed):
		e.Type, e.Definite = api.TransferFailed, false
	case errors.Is(err, replica.ErrSnapshotting):
		e.Type = api.SnapshotCurrent
	case errors.Is(err, replica.ErrNothingToTruncate):
		e.Type = api.NothingToTruncate
	default:
		return nil
	}
	return e
}

// failed turns an error of the loop or of the replica into one for the client. Errors of reads are always definite.
func failed(err error, read bool) *api.Error {
	e := &api.Error{Type: api.Unavailable, Message: err.Error(), Definite: true}
	if notLeader, is := errors.AsType[*raft.NotLeaderError](err); is {
		e.Type, e.Leader, e.Term = api.NotLeader, notLeader.Leader, notLeader.Term
		return e
	}
	switch {
	case errors.Is(err, raft.ErrTransferring):
		e.Type = api.Transferring
	case errors.Is(err, replica.ErrDiskFull):
		e.Type = api.DiskFull
	case errors.Is(err, replica.ErrLevel):
		e.Type = api.NotReady
	case errors.Is(err, replica.ErrSuperseded):
		e.Type = api.Superseded
	case errors.Is(err, raft.ErrOverloaded), errors.Is(err, errQueueFull), errors.Is(err, errSpent):
		e.Type = api.Overloaded
	default:
		unanswered, is := errors.AsType[*unansweredError](err)
		if e.Definite = read || is && unanswered.definite; is && !unanswered.stopping {
			e.Type = api.Timeout
		}
	}
	return e
}
