package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"unicode/utf8"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/raft"
)

// success is the response to a successful operation, over either HTTP or gRPC.
type success struct {
	api.Answer
	session uint64                // set by session operations
	done    api.TransactionAnswer // set by transactions, instead of Answer
}

func write(key, value string, in place) *apipb.Request {
	return in.of(&apipb.Request{Op: apipb.Op_WRITE, Key: key, Value: value})
}

func cas(key, expect, value string, in place) *apipb.Request {
	return in.of(&apipb.Request{Op: apipb.Op_CAS, Key: key, Expect: expect, Value: value})
}

func remove(key string, in place) *apipb.Request {
	return in.of(&apipb.Request{Op: apipb.Op_DELETE, Key: key})
}

func (p place) of(r *apipb.Request) *apipb.Request {
	r.Session, r.Sequence, r.Acked = p.session, p.sequence, p.acked
	return r
}

// body returns p in the form used in a JSON request body.
func (p place) body() api.InSession {
	if p == (place{}) {
		return api.InSession{}
	}
	return api.InSession{Session: &p.session, Sequence: &p.sequence, Acked: &p.acked}
}

// operate sends an operation to a node, and follows redirects to the leader for as long as the rejections are definite.
func (c *Client) operate(ctx context.Context, node string, op *apipb.Request) (got success, err error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	if err := possible(op); err != nil {
		return got, &Error{Type: api.BadRequest, Message: err.Error(), Definite: true, Node: node, Err: err}
	}
	if _, refused := c.follow(node, func(node string) (refused *Error) {
		got, refused = c.perform(ctx, node, op)
		return refused
	}); refused != nil {
		return success{}, refused
	}
	return got, nil
}

// possible rejects keys and values that one of the protocols would silently alter or reject.
func possible(op *apipb.Request) error {
	if op.Op <= apipb.Op_DELETE && !nameable(op.Key) {
		return fmt.Errorf("%q is not a valid key", op.Key)
	}
	for _, v := range []string{op.Value, op.Expect} {
		if !utf8.ValidString(v) {
			return fmt.Errorf("%q is not UTF-8", v)
		}
	}
	return nil
}

// nameable reports whether a key or list name can be expressed in a URL path.
func nameable(key string) bool {
	return key != "" && key != "." && key != ".." && utf8.ValidString(key)
}

// perform sends an operation to one node, without retries.
func (c *Client) perform(ctx context.Context, node string, op *apipb.Request) (success, *Error) {
	base, ok := c.at(node)
	if !ok {
		return success{}, &Error{Type: UnknownNode, Message: "no such node", Definite: true, Node: node}
	}
	var got success
	var err *Error
	if base.Scheme == "http" || base.Scheme == "https" {
		got, err = c.byHTTP(ctx, node, op)
	} else {
		got, err = c.byStream(ctx, node, base, op)
	}
	if err == nil && (got.Node == "" || op.Op == apipb.Op_OPEN_SESSION && got.session == 0) {
		err = &Error{Type: BadReply, Message: "the response has no node ID or no session", Definite: !effect(op), Node: node}
	}
	return got, err
}

// effect reports whether an operation can change state.
func effect(op *apipb.Request) bool { return op.Op != apipb.Op_READ }

func (c *Client) byHTTP(ctx context.Context, node string, op *apipb.Request) (got success, refused *Error) {
	var in api.InSession
	if op.Sequence != 0 {
		in = place{op.Session, op.Sequence, op.Acked}.body()
	}
	r := request{path: "/kv/" + url.PathEscape(op.Key)}
	switch op.Op {
	case apipb.Op_READ:
		r.method = http.MethodGet
		switch op.Consistency {
		case apipb.Consistency_LEASE:
			r.query = "consistency=lease"
		case apipb.Consistency_FOLLOWER:
			r.query = "consistency=follower"
		case apipb.Consistency_STALE:
			r.query = "consistency=stale"
		}
	case apipb.Op_WRITE:
		r.method, r.body = http.MethodPut, api.WriteRequest{Value: &op.Value, InSession: in}
	case apipb.Op_CAS:
		r.method, r.body = http.MethodPost, api.CASRequest{Expect: &op.Expect, Value: &op.Value, InSession: in}
		r.path += "/cas"
	case apipb.Op_DELETE:
		r.method = http.MethodDelete
		if op.Sequence != 0 {
			r.body = api.DeleteRequest{InSession: in}
		}
	case apipb.Op_OPEN_SESSION:
		r = request{method: http.MethodPost, path: "/sessions", body: api.SessionRequest{TTL: &op.TtlMs}}
	case apipb.Op_CLOSE_SESSION:
		r = request{method: http.MethodDelete, path: fmt.Sprintf("/sessions/%d", op.Session)}
	}
	if op.Op > apipb.Op_DELETE {
		var told api.SessionAnswer
		refused = c.exchange(ctx, node, r, true, &told)
		return success{Index: told.Index, Term: told.Term, Node: told.Node, session: told.Session},
			refused
	}
	refused = c.exchange(ctx, node, r, effect(op), &got.Answer)
	if refused == nil && got.Key != op.Key {
		refused = &Error{Type: BadReply, Message: "the response does not match the request", Definite: !effect(op), Node: node}
	}
	return got, refused
}

func (c *Client) byStream(ctx context.Context, node string, base *url.URL, op *apipb.Request) (success, *Error) {
	if len(op.Key)+len(op.Value)+len(op.Expect) > apipb.MaxRequests-requestBytes {
		return success{}, &Error{
			Type: api.TooLarge, Message: fmt.Sprintf("the request exceeds %d bytes; nothing was sent", apipb.MaxRequests),
			Definite: true, Node: node,
		}
	}
	link := c.link(node, base)
	told, err := link.roundTrip(ctx, op)
	if err != nil {
		return success{}, Failed(node, effect(op), err).of(link.name, op.Id)
	}
	if r := told.Refusal; r != nil {
		e := r.Error
		e.Revision, e.Index, e.Term, e.Node = told.Revision, told.Index, told.Term, raft.NodeID(told.Node)
		e.Repeated, e.Lease = told.Repeated, told.Lease
		if !known[e.Type] {
			e := &Error{
				Type: BadReply, Message: fmt.Sprintf("unexpected error type %.80q", r.Type), Definite: !effect(op),
				Node: node, Status: int(r.Status),
			}
			return success{}, e.of(link.name, op.Id)
		}
		return success{}, Refused(node, effect(op), int(r.Status), e).of(link.name, op.Id)
	}
	return success{
		Key: op.Key, Value: told.Value, Revision: told.Revision, Index: told.Index, Term: told.Term,
		Node:     raft.NodeID(told.Node),
		Repeated: told.Repeated, Lease: told.Lease, session: told.Session}, nil
}
