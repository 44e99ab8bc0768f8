package sqlclient

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
	"coup/workload/sqlspec"
)

// A client performs the operations of one process.
type client struct {
	*Connection
	sessions map[string]session // by node
	logins   map[string]*login  // by node: those that have outlived their operation
	count    uint64             // of its operations
	finished time.Time          // when the last one ended
	failure  error
}

var _ workload.Fallible = (*client)(nil)

// Failure implements workload.Fallible.
func (c *client) Failure() error { return c.failure }

// Close implements io.Closer.
func (c *client) Close() error {
	for _, s := range c.sessions {
		s.close()
	}
	for _, l := range c.logins {
		l.abandon()
	}
	clear(c.sessions)
	clear(c.logins)
	return nil
}

// Do implements workload.Client.
func (c *client) Do(ctx context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	done.Type = history.Fail
	ops, err := parseTransaction(op.Value)
	if err != nil {
		c.failure, done.Error = err, err.Error()
		return done
	}
	node, err := systems.Find(c.nodes(), op.Node)
	if err != nil {
		done.Error = err.Error()
		return done
	}
	c.count++
	t := &transaction{script: *c.script(ctx, node),
		random: rand.New(rand.NewPCG(c.seed+uint64(op.Process)<<32+c.count, xxhash.Sum64String(fmt.Sprint(op.Value))))}
	t.features = c.ready(&t.script, node)
	if t.log, t.wanted = nil, op.Form; t.wanted == "" {
		t.mix, t.throttle = mixOf(c.seed, c.operations.Add(1)), &c.throttle
	}
	switch {
	case t.err != nil:
	case op.Class == sqlspec.Audit:
		c.audit(t, node)
	case op.Class == sqlspec.Comparison:
		c.compare(t, node)
	case t.atPrimary():
		t.wait = c.pacer(t, len(ops))
		if results := t.perform(ops); t.err == nil {
			done.Value = history.ListOf(results...)
		}
		done.Type, done.Forms = t.outcome(), t.recordedForms()
	}
	if t.err == nil {
		done.Type = history.OK
	} else {
		done.Error = t.config.redact(t.err.Error())
	}
	if found, is := errors.AsType[sqlspec.Findings](t.err); is {
		done.Error, done.Findings = history.ErrorImpossible+": "+done.Error, found.Encode(t.config.redact)
	}
	c.db.noteError(t.err)
	c.finish(t, node)
	done.SQL = strings.Join(t.log, "\n")
	return done
}

// script returns a script for the client's session at a node.
func (c *client) script(ctx context.Context, node cluster.Node) *script {
	s := &script{ctx: ctx, config: &c.db.config, session: c.sessions[node.ID]}
	if s.session == nil {
		s.session, s.err = c.logIn(ctx, node)
	}
	return s
}

// finish keeps the session if it is known to be outside of a transaction.
func (c *client) finish(t *transaction, node cluster.Node) {
	c.finished = time.Now()
	if delete(c.sessions, node.ID); t.session == nil {
		return
	}
	if t.err != nil && !t.rollBack() {
		t.close()
		return
	}
	if c.sessions[node.ID] = t.session; t.err == nil {
		c.db.mu.Lock()
		defer c.db.mu.Unlock()
		for _, name := range t.used {
			c.db.used[name] = true
		}
	}
}

const (
	// maxThinking bounds the pauses within one transaction.
	maxThinking = 30 * time.Millisecond
	// minPause is the shortest pause that is worth a timer.
	minPause = 500 * time.Microsecond
)

// pacer returns a function that pauses between statements, for up to half of the time that the client has just been
// idle. At a moderate rate, transactions would otherwise hardly overlap. A busy client does not pause.
func (c *client) pacer(t *transaction, ops int) func() {
	left := min(time.Since(c.finished)/2, maxThinking)
	if ops < 2 || c.count == 1 || left < 2*minPause {
		return nil
	}
	longest := left / time.Duration(ops)
	return func() {
		if pause := min(left, rand.N(longest+1)); pause >= minPause {
			left -= pause
			select {
			case <-time.After(pause):
			case <-t.ctx.Done():
			}
		}
	}
}
