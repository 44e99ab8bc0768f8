package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

func (s *Server) read(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	q, refusal := consistent(r)
	if refusal != nil {
		return nil, refusal
	}
	return s.serve(r, "read", q)
}

// consistent returns a read request with the consistency given in r's query.
func consistent(r *http.Request) (q *request, refusal *api.Error) {
	query, err := parameters(r, "consistency")
	if err == nil {
		q, err = freshness(query.Get("consistency"))
	}
	if err != nil {
		return nil, unfit(err)
	}
	return q, nil
}

// freshness returns a read request with the named consistency.
func freshness(consistency string) (*request, error) {
	switch consistency {
	case "stale":
		return &request{read: true, stale: true}, nil
	case "lease":
		return &request{read: true, how: replica.Lease}, nil
	case "follower":
		return &request{read: true, how: replica.Follower}, nil
	case "", "linearizable":
		return &request{read: true}, nil
	}
	return nil, errors.New("consistency must be linearizable, lease, follower or stale")
}

func (s *Server) write(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	return s.set(w, r, "write", fsm.Write)
}

// set writes a value to the key in the path.
func (s *Server) set(w http.ResponseWriter, r *http.Request, name string, op fsm.Op) (any, *api.Error) {
	var body api.WriteRequest
	if refusal := s.decode(w, r, &body); refusal != nil {
		return nil, refusal
	}
	if body.Value == nil {
		return nil, refused(api.BadRequest, "value is missing")
	}
	if op == fsm.Enlist && (body.IfRevision != nil || body.LivesWith != 0) {
		return nil, refused(api.BadRequest, "if_revision and lives_with apply only to keys")
	}
	return s.change(r, name, body.InSession, &request{
		command: fsm.Command{Op: op, Value: *body.Value}, ifRevision: body.IfRevision, livesWith: body.LivesWith,
	})
}

func (s *Server) cas(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var body api.CASRequest
	if refusal := s.decode(w, r, &body); refusal != nil {
		return nil, refusal
	}
	if body.Expect == nil || body.Value == nil {
		return nil, refused(api.BadRequest, "expect or value is missing")
	}
	return s.change(r, "cas", body.InSession,
		&request{command: fsm.Command{Op: fsm.CAS, Expect: *body.Expect, Value: *body.Value}})
}

func (s *Server) delete(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	body, refusal := s.deletion(w, r)
	if refusal != nil {
		return nil, refusal
	}
	return s.change(r, "delete", body.InSession, &request{command: fsm.Command{Op: fsm.Delete}, ifRevision: body.IfRevision})
}

// deletion reads the optional body of a delete request.
func (s *Server) deletion(w http.ResponseWriter, r *http.Request) (into api.DeleteRequest, refusal *api.Error) {
	content, refusal := s.body(w, r)
	if refusal == nil && len(content) > 0 {
		refusal = parse(content, &into)
	}
	return into, refusal
}

// change executes a command on the key or list in the path, in the request's session if it has one.
func (s *Server) change(r *http.Request, op string, in api.InSession, q *request) (any, *api.Error) {
	if refusal := place(in, &q.command); refusal != nil {
		return nil, refusal
	}
	return s.serve(r, op, q)
}

// place validates the session fields and copies them into c.
func place(in api.InSession, c *fsm.Command) *api.Error {
	switch {
	case in == api.InSession{} && c.Op != fsm.Enlist && c.Op != fsm.Delist:
	case in.Session == nil || in.Sequence == nil || in.Acked == nil:
		return refused(api.BadRequest, "session, sequence and acked must be given together")
	case *in.Session == 0 || *in.Acked >= *in.Sequence:
		return refused(api.BadRequest, "session must be at least 1, and acked less than sequence")
	default:
		c.Session, c.Sequence, c.Acked = *in.Session, *in.Sequence, *in.Acked
	}
	return nil
}

// name returns the key or list name from the path.
func (s *Server) name(r *http.Request) (string, *api.Error) {
	name := cmp.Or(r.PathValue("key"), r.PathValue("list"))
	switch {
	case len(name) > s.o.MaxKeyBytes:
		return "", refused(api.TooLarge, "a key or list name must be at most %d bytes", s.o.MaxKeyBytes)
	case name == "":
		return "", noRoute(r)
	case !utf8.ValidString(name):
		return "", refused(api.BadRequest, "a key or list name must be UTF-8")
	}
	return name, nil
}

// serve executes a request on the key or list in the path.
func (s *Server) serve(r *http.Request, op string, q *request) (any, *api.Error) {
	name, refusal := s.name(r)
	if refusal != nil {
		return nil, refusal
	}
	q.command.Key = name
	if q.conditional() {
		q.put = q.command.Value
		conditional(&q.command, q.ifRevision, q.livesWith)
	}
	return s.ended(r, op, q)
}

// ended authorizes a request, submits it to the loop, and waits for its outcome.
func (s *Server) ended(r *http.Request, op string, q *request) (*api.Answer, *api.Error) {
	if s.o.Access != nil {
		if refusal := s.confine(s.rights(credentialsOf(r)), q); refusal != nil {
			return nil, refusal
		}
	}
	begun := time.Now()
	ctx, cancel := context.WithTimeout(r.Context(), s.o.RequestTimeout)
	result, err := s.loop.do(ctx, q)
	cancel()
	if err == nil && result.Code == fsm.OK && ofSession(&q.command) {
		s.used(q.command, result, clientOf(credentialsOf(r), r.RemoteAddr))
		if q.command.Op == fsm.OpenSession {
			q.command.Session = result.Session
		}
	}
	if err == nil && result.Code == fsm.OK && q.conditional() {
		result, err = settle(result, q.put)
	}
	s.o.Metrics.latency.WithLabelValues(op).Observe(time.Since(begun).Seconds())
	answer, refusal := Outcome(s.o.ID, q.command.Key, q.read, result, err)
	if answer != nil {
		s.o.Metrics.requests.WithLabelValues(op, "ok").Inc()
		return answer, nil
	}
	if q.command.Op == fsm.Delist && refusal.Type == api.KeyNotFound {
		refusal.Message = "the session has no item in the list"
	}
	if q.ifRevision != nil && refusal.Type == api.CASMismatch {
		refusal.Message = fmt.Sprintf("the key has another revision, %d", refusal.Revision)
	}
	s.o.Metrics.requests.WithLabelValues(op, string(refusal.Type)).Inc()
	return nil, refusal
}

// executeMultiKey executes a multi-key request, and converts its result to a response with decode.
func executeMultiKey[T any](s *Server, r *http.Request, op string, q *request,
	decode func(string, *api.Answer) (T, error)) (any, *api.Error) {
	answer, refusal := s.ended(r, op, q)
	if refusal != nil {
		return nil, refusal
	}
	told, err := decode(answer.Value, answer)
	if err != nil { // the replica's own result is malformed
		return nil, &api.Error{Type: api.Unavailable, Message: err.Error()}
	}
	return told, nil
}

// decode reads a body strictly: one JSON object, no field that it does not know, valid UTF-8.
func (s *Server) decode(w http.ResponseWriter, r *http.Request, into any) *api.Error {
	body, refusal := s.body(w, r)
	if refusal != nil {
		return refusal
	}
	return parse(body, into)
}

func (s *Server) body(w http.ResponseWriter, r *http.Request) ([]byte, *api.Error) {
	under := w
	if r.ContentLength > s.o.MaxBodyBytes {
		w.Header().Set("Connection", "close") // must be set before a client that waits for 100 Continue gets it
		return nil, refused(api.TooLarge, "the body must be at most %d bytes", s.o.MaxBodyBytes)
	}
	if a, ok := w.(*watchedAnswer); ok {
		under = a.ResponseWriter // only net/http's own writer can close the connection after an oversized body
	}
	body, err := shareOf(r.Context()).read(http.MaxBytesReader(under, r.Body, s.o.MaxBodyBytes), r.ContentLength)
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		return nil, refused(api.TooLarge, "the body must be at most %d bytes", s.o.MaxBodyBytes)
	case errors.Is(err, errSpent):
		w.Header().Set("Connection", "close")
		return nil, s.spent()
	case err != nil:
		return nil, refused(api.BadRequest, "the body cannot be read")
	}
	return body, nil
}

func parse(body []byte, into any) *api.Error {
	defer coding(len(body))()
	if err := api.Decode(body, into); err != nil {
		return refused(api.BadRequest, "the body is not the JSON object expected: %v", err)
	}
	return nil
}

// refused returns a definite error: the request had no effect and never will.
func refused(why api.ErrorType, format string, a ...any) *api.Error {
	return &api.Error{Type: why, Message: fmt.Sprintf(format, a...), Definite: true}
}

func (s *Server) refuse(w http.ResponseWriter, e *api.Error) { s.refuseAs(w, StatusOf(e), e) }

func (s *Server) refuseAs(w http.ResponseWriter, status int, e *api.Error) {
	if e.Leader != "" {
		e.LeaderURL = s.o.ClientURL(e.Leader)
	}
	e.Node = cmp.Or(e.Node, s.o.ID)
	e.RequestID = w.Header().Get(api.RequestIDHeader)
	if a, ok := w.(*watchedAnswer); ok {
		a.refusal = e
	}
	reply(w, status, api.ErrorReply{Error: *e})
}

func reply(w http.ResponseWriter, status int, body any) {
	var encoded bytes.Buffer
	e := json.NewEncoder(&encoded)
	e.SetEscapeHTML(false) // responses are not HTML, and each escape would take six bytes
	size := 0
	if a, ok := body.(*api.Answer); ok {
		size = len(a.Value)
	}
	done := coding(size)
	err := e.Encode(body)
	done()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(encoded.Bytes())
}
