package endpoints

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"coup/checker/record"
	"coup/checker/txn"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
	"coup/workload/sqlspec"
)

// A connection applies the rules of endpoints to any clients: readers get no changes, and no error has a secret.
type connection struct {
	systems.Connection
	system *System

	mu        sync.Mutex
	primaries map[string]bool // by node, as of its latest status
}

// Observe implements systems.Connection.
func (c *connection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	o := c.Connection.Observe(ctx, node)
	t := c.system.target(node.ID)
	t.observed(o)
	if o.Error = c.system.redact(o.Error); o.Error == "" {
		o.Address, o.Server = strings.TrimPrefix(node.ClientURL, "http://"), c.system.secrets.Text(o.Server)
		o.Rival = c.system.secrets.Text(o.Rival)
	}
	if t.Reader && o.Role != "" { // it may lead to the primary, but is not a second one
		o.Role = "follower"
	}
	if leader := c.leader(o); o.Role != "" && len(o.Of) == 0 {
		o.Leader = leader
	}
	return o
}

// leader records a status, and returns the first writer that is a primary, or "". Several may be, if they are names for
// the same server, or if all servers accept writes.
func (c *connection) leader(o record.Observation) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.primaries[o.Node] = o.Role == "leader"
	for _, t := range c.system.targets {
		if c.primaries[t.node] {
			return t.node
		}
	}
	return ""
}

// Client implements systems.Connection.
func (c *connection) Client() workload.Client {
	return &client{inner: c.Connection.Client(), system: c.system, builtIn: c.system.builtIn()}
}

type client struct {
	inner   workload.Client
	system  *System
	failure error
	builtIn bool       // inner opens new sessions if it is used after Close
	using   sync.Mutex // guards inner
}

// Do implements workload.Client.
func (c *client) Do(ctx context.Context, op workload.Op) history.Event {
	if t := c.system.target(op.Node); t != nil && t.Reader && changes(op) {
		done := op.Invocation(0)
		systems.End(&done, systems.Failed(errReader))
		return done
	}
	if c.builtIn {
		c.system.idle.remove(c)
		defer c.system.idle.add(c)
	}
	c.using.Lock()
	defer c.using.Unlock()
	done := c.inner.Do(ctx, op)
	if (done.Type != history.OK || c.system.harm.Load() != nil) && c.failure == nil {
		c.failure = c.system.SetupProblem()
	}
	if done.Error = c.system.redact(done.Error); done.Error != "" && done.SQL != "" { // it quotes the error
		done.SQL = c.system.secrets.Text(done.SQL)
	}
	if done.Findings != "" {
		done.Findings = sqlspec.DecodeFindings(done.Findings).Encode(c.system.secrets.Text)
	}
	if done.Node != "" && c.system.target(done.Node) == nil {
		done.Node = c.identify(done.Node)
	}
	return done
}

// identify returns the node at an address that a client program has reported. Any other server ends the run.
func (c *client) identify(address string) string {
	for _, t := range c.system.targets {
		if slices.Contains(t.addresses(), address) {
			return t.node
		}
	}
	address = c.system.secrets.Text(address)
	c.failure = fmt.Errorf("the client program went to %.80q, which is not among the endpoints: keep it from following "+
		"redirects, or add that server to --endpoints", address)
	return address
}

// Failure implements workload.Fallible.
func (c *client) Failure() error {
	if fallible, can := c.inner.(workload.Fallible); can && c.failure == nil {
		return c.system.secrets.Error(fallible.Failure())
	}
	return c.failure
}

// Close implements io.Closer.
func (c *client) Close() error {
	c.system.idle.remove(c)
	c.using.Lock()
	defer c.using.Unlock()
	if closer, can := c.inner.(io.Closer); can {
		return closer.Close()
	}
	return nil
}

// idleClients lists the clients that may hold sessions but have no operation, with the least recently used first.
type idleClients struct {
	mu  sync.Mutex
	all []*client
}

func (l *idleClients) add(c *client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, c)
}

func (l *idleClients) remove(c *client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all, func(other *client) bool { return other == c })
}

// closeOldest closes the sessions of one client, to make room for another's.
func (l *idleClients) closeOldest() {
	var oldest *client
	if l.mu.Lock(); len(l.all) > 0 {
		oldest, l.all = l.all[0], l.all[1:]
	}
	if l.mu.Unlock(); oldest != nil {
		_ = oldest.Close()
	}
}

// changes reports whether an operation may change data.
func changes(op workload.Op) (writes bool) {
	if op.F != history.Txn {
		return op.F.Changes()
	}
	txn.Keys(op.Value, func(_ string, changes bool) { writes = writes || changes })
	return writes
}

// checkedErrors are the types of errors that affect a verdict.
var checkedErrors = []string{history.ErrorMismatch, history.ErrorHeld, history.ErrorLate, history.ErrorImpossible,
	history.ErrorCompacted, history.ErrorFuture}

// redact removes the secrets from the error of an operation or a status request. A short password may be part of the
// error's type, which must stay intact.
func (s *System) redact(text string) string {
	if kind, _, _ := strings.Cut(text, ":"); slices.Contains(checkedErrors, kind) {
		return kind + s.secrets.Text(text[len(kind):])
	} else if text == "" {
		return ""
	}
	return s.secrets.Text(text)
}
