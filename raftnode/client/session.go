package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
)

// A Session numbers its commands so that each takes effect at most once, however often it is sent. Like a Client, it
// never retries by itself. A command that fails with an indefinite error stays in doubt until you resolve it with Retry
// or give it up with Abandon. The nodes keep the responses to at most 256 commands, counted from the oldest one in
// doubt. A Session is safe for concurrent use.
type Session struct {
	client *Client
	id     uint64

	mu   sync.Mutex
	last uint64              // the highest sequence number assigned
	open map[uint64]*command // commands in flight or in doubt, by sequence number
}

// A place is a command's position in a session. The zero value means no session.
type place struct{ session, sequence, acked uint64 }

// A command is a request that was sent under a sequence number and may be resent.
type command struct {
	attempt attempt
	found   bool // see Answered
	doubt   bool // the outcome of an attempt is unknown
}

// OpenSession opens a session, which expires when it has been idle for longer than ttl in cluster time. ttl must be at
// least a millisecond. After an indefinite error, a session may have been opened; it expires by itself.
func (c *Client) OpenSession(ctx context.Context, node string, ttl time.Duration) (*Session, error) {
	if ttl < time.Millisecond {
		return nil, &Error{Type: api.BadRequest, Message: fmt.Sprintf("invalid session TTL %v", ttl),
			Definite: true, Node: node}
	}
	answer, err := c.operate(ctx, node, &apipb.Request{Op: apipb.Op_OPEN_SESSION, TtlMs: uint64(ttl / time.Millisecond)})
	if err != nil {
		return nil, err
	}
	return &Session{client: c, id: answer.session, open: make(map[uint64]*command)}, nil
}

// ID returns the session ID.
func (s *Session) ID() uint64 { return s.id }

// Close ends the session. It does not resolve commands that are in doubt.
func (s *Session) Close(ctx context.Context, node string) error {
	_, err := s.client.operate(ctx, node, &apipb.Request{Op: apipb.Op_CLOSE_SESSION, Session: s.id})
	return err
}

// Write is like Client.Write, but runs in the session.
func (s *Session) Write(ctx context.Context, node, key, value string) (Result, error) {
	return s.settle(ctx, node, true, operation(s.client, func(in place) *apipb.Request { return write(key, value, in) }))
}

// CAS is like Client.CAS, but runs in the session.
func (s *Session) CAS(ctx context.Context, node, key, expect, value string) (Result, error) {
	return s.settle(ctx, node, true,
		operation(s.client, func(in place) *apipb.Request { return cas(key, expect, value, in) }))
}

// Delete is like Client.Delete, but runs in the session.
func (s *Session) Delete(ctx context.Context, node, key string) (Result, error) {
	return s.settle(ctx, node, false, operation(s.client, func(in place) *apipb.Request { return remove(key, in) }))
}

// Retry resends a command that is in doubt. Take its sequence number from Error.Sequence.
//
// A result, or an error of type api.KeyNotFound, api.CASMismatch, api.SessionFull or api.NoSession, is the outcome of
// the command's single execution. Any other error leaves the command in doubt, so it is not definite even if it would
// be on a first attempt. After api.SessionExpired or api.SequenceForgotten, the outcome can no longer be determined.
func (s *Session) Retry(ctx context.Context, node string, sequence uint64) (Result, error) {
	s.mu.Lock()
	c := s.open[sequence]
	found := c != nil && c.found
	s.mu.Unlock()
	got, err := s.again(ctx, node, sequence)
	return result(got.Answer, found, err)
}

func (s *Session) again(ctx context.Context, node string, sequence uint64) (success, error) {
	s.mu.Lock()
	c := s.open[sequence]
	if c == nil || !c.doubt {
		s.mu.Unlock()
		return success{}, &Error{
			Type: api.BadRequest, Message: fmt.Sprintf("command %d is not awaiting a retry; nothing was sent", sequence),
			Definite: true, Node: node,
		}
	}
	in := s.place(sequence)
	s.mu.Unlock()
	return s.send(ctx, node, sequence, c, in)
}

// Abandon gives up on a command that is in doubt, so that the nodes can discard its response.
func (s *Session) Abandon(sequence uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.open[sequence]; c != nil && c.doubt {
		delete(s.open, sequence)
	}
}

// settle assigns the next sequence number to a command and sends it.
func (s *Session) settle(ctx context.Context, node string, found bool, attempt attempt) (Result, error) {
	got, err := s.first(ctx, node, found, attempt)
	return result(got.Answer, found, err)
}

func (s *Session) first(ctx context.Context, node string, found bool, attempt attempt) (success, error) {
	s.mu.Lock()
	s.last++
	sequence, c := s.last, &command{attempt: attempt, found: found}
	s.open[sequence] = c
	in := s.place(sequence)
	s.mu.Unlock()
	return s.send(ctx, node, sequence, c, in)
}

// place returns the position of an open command, acknowledging everything before the oldest open command. s.mu must be
// held.
func (s *Session) place(sequence uint64) place {
	acked := sequence - 1
	for open := range s.open {
		acked = min(acked, open-1)
	}
	return place{s.id, sequence, acked}
}

func (s *Session) send(ctx context.Context, node string, sequence uint64, c *command, in place) (success, error) {
	answer, err := c.attempt(ctx, node, in)
	s.mu.Lock()
	defer s.mu.Unlock()
	var e *Error
	if !errors.As(err, &e) {
		delete(s.open, sequence)
		return answer, err
	}
	e.Sequence = sequence
	decided := slices.Contains(decisions, e.Type)
	if c.doubt && !decided {
		e.Definite = false
	}
	c.doubt = c.doubt || !e.Definite
	if e.Definite || e.Type == api.SessionExpired || e.Type == api.SequenceForgotten {
		delete(s.open, sequence)
	}
	return success{}, e
}

// decisions lists the rejections that come from the state machine. A command rejected in this way will never take
// effect.
var decisions = []api.ErrorType{api.KeyNotFound, api.CASMismatch, api.SessionFull, api.NoSession}
