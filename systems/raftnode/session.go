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
	// sessionTTL is the idle time after which a session expires. It is shorter than many faults, so that some sessions
	// do expire.
	sessionTTL = 2 * time.Second
	// attemptsInTime is the number of unanswered attempts that fit in an operation's timeout.
	attemptsInTime = 3
	// retryPause is the delay before a change is resent.
	retryPause = 20 * time.Millisecond
)

// sessions is a register client that makes changes in a session, and opens a new session when one expires. It resends
// an unanswered change to one node after another, until it learns the outcome or times out (Raft thesis, 6.3).
type sessions struct {
	registers
	client  *client.Client
	timeout time.Duration // the timeout of an operation
	session *client.Session
	renewed time.Time // when the latest successful change began
}

// NewSessionClient returns a client that changes registers in sessions, so that it can safely retry. Reads do not use
// the session. timeout is the maximum duration of an operation.
func NewSessionClient(c *client.Client, timeout time.Duration) workload.Client {
	return newSessions(c, systems.Settings{Timeout: timeout})
}

func newSessions(c *client.Client, s systems.Settings) *sessions {
	return &sessions{registers: registers{realNodes{c}}, client: c, timeout: s.Timeout}
}

// Do implements workload.Client. A retried change takes effect at most once.
func (s *sessions) Do(ctx context.Context, op workload.Op) history.Event {
	if op.F == history.Read {
		return s.registers.Do(ctx, op)
	}
	idle := s.session != nil && time.Since(s.renewed) >= sessionTTL
	begun := time.Now()
	result, attempts, err := s.change(ctx, op)
	// At a low rate, most changes find their session expired. That says nothing about the cluster's health.
	refused, is := errors.AsType[*client.Error](err)
	if idle && is && refused.Type == api.SessionExpired && refused.Definite {
		result, attempts, err = s.change(ctx, op)
	}
	if err == nil {
		s.renewed = begun
	}
	done := Complete(op, result, err)
	if attempts > 1 {
		done.Attempts, done.Repeated = attempts, result.Repeated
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
	var others []string // the nodes to try after the first attempt
	var sequence uint64 // the change's sequence number in the session; 0 until it has one
	next := 0
	for node := op.Node; ; node = others[next] {
		attempts++
		var refused *client.Error
		if result, err = s.attempt(ctx, op, node, sequence); !errors.As(err, &refused) {
			return result, attempts, err
		}
		if refused.Type == api.SessionExpired || refused.Type == api.SequenceForgotten {
			s.session = nil // the outcome can never be learned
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

// attempt sends a change for the first time if sequence is 0, and resends it otherwise.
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

// unopened returns the definite error for a change that was never sent because no session could be opened.
func unopened(node string, err error) error {
	return &client.Error{
		Type: client.Unreachable, Message: fmt.Sprintf("no session could be opened: %v", err), Definite: true, Node: node,
		Err: err,
	}
}
