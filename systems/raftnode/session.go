package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/history"
	"coup/internal/process"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/systems"
	"coup/workload"
)

const (
	// sessionTTL is how long nothing may be asked in a session until it expires: shorter than many faults, so that some
	// do.
	sessionTTL = 2 * time.Second
	// attemptsInTime is how many attempts that nobody answers fit into the time of an operation.
	attemptsInTime = 3
	// retryPause is what passes before a change is sent again.
	retryPause = 20 * time.Millisecond
)

// sessions asks for changes in a session, of which it opens another when one expires. What it gets no answer to it
// sends again, to one node after the other, until it is told what came of it or its time is up (Raft thesis, 6.3).
type sessions struct {
	registers
	client  *client.Client
	timeout time.Duration // of an operation
	session *client.Session
}

// NewSessionClient makes a client that changes registers in sessions, so that it may send a change again, and reads as
// others do. An operation lasts for timeout at most.
func NewSessionClient(c *client.Client, timeout time.Duration) workload.Client {
	return newSessions(c, systems.Settings{Timeout: timeout})
}

func newSessions(c *client.Client, s systems.Settings) *sessions {
	return &sessions{registers: registers{real{c}}, client: c, timeout: s.Timeout}
}

// Do implements Client. It retries, which takes effect at most once.
func (s *sessions) Do(ctx context.Context, op workload.Op) history.Event {
	if op.F == history.Read {
		return s.registers.Do(ctx, op)
	}
	result, attempts, err := s.change(ctx, op)
	done := Complete(op, result, err)
	if attempts > 1 {
		done.Attempts, done.Repeated = attempts, result.Repeated
		var refused *client.Error
		if errors.As(err, &refused) {
			done.Repeated = refused.Repeated
		}
	}
	return done
}

func (s *sessions) change(ctx context.Context, op workload.Op) (result client.Result, attempts int, err error) {
	if s.session == nil {
		if s.session, err = s.client.OpenSession(ctx, op.Node, sessionTTL); err != nil {
			return result, 0, unopened(op.Node, err)
		}
	}
	var others []string // to ask, from the second attempt on
	var sequence uint64 // the change's number in its session, once it has one
	next := 0
	for node := op.Node; ; node = others[next] {
		attempts++
		var refused *client.Error
		if result, err = s.attempt(ctx, op, node, sequence); !errors.As(err, &refused) {
			return result, attempts, err
		}
		if refused.Type == api.SessionExpired || refused.Type == api.SequenceForgotten {
			s.session = nil // and nobody will ever know
			return result, attempts, err
		}
		sequence = refused.Sequence
		if refused.Definite || sequence == 0 || process.Sleep(ctx, retryPause) != nil {
			return result, attempts, err
		}
		if others == nil {
			others = s.client.Nodes()
			next = slices.Index(others, node)
		}
		next = (next + 1) % len(others)
	}
}

// attempt sends a change for the first time, or again where it has a sequence already.
func (s *sessions) attempt(ctx context.Context, op workload.Op, node string, sequence uint64) (client.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout/attemptsInTime)
	defer cancel()
	if sequence > 0 {
		return s.session.Retry(ctx, node, sequence)
	}
	switch expected, written := systems.Strings(op); op.F {
	case history.Write:
		return s.session.Write(ctx, node, op.Key, written)
	case history.CAS:
		return s.session.CAS(ctx, node, op.Key, expected, written)
	case history.Delete:
		return s.session.Delete(ctx, node, op.Key)
	}
	return client.Result{}, impossible(op)
}

// unopened is how a change ends for which there was no session: it was never sent.
func unopened(node string, err error) error {
	return &client.Error{
		Type: client.Unreachable, Message: fmt.Sprintf("no session could be opened: %v", err), Definite: true, Node: node,
		Err: err,
	}
}
