package sqlclient

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"coup/cluster"
	"coup/workload/wire"
)

// A login can cost a server as much as many transactions: PostgreSQL forks even to refuse one. Clients that logged in
// for every operation would keep a server from recovering.
const (
	loginTimeout = 5 * time.Second        // a login outlives its operation, so that a slow one can complete
	loginRetry   = 200 * time.Millisecond // between the logins of all clients to a node that has refused the last one
)

// A login is a client's attempt to open a session. The other fields are set once done is closed.
type login struct {
	done    chan struct{}
	cancel  context.CancelFunc
	session session
	err     error
}

var errLoggingIn = errors.New("could not connect: the login is still in progress")

// logIn returns a new session. It continues the login of an earlier operation, unless that has failed.
func (c *client) logIn(ctx context.Context, node cluster.Node) (session, error) {
	l := c.logins[node.ID]
	if l == nil || l.failed() {
		if err := c.admit(node.ID); err != nil {
			return nil, err
		}
		l = c.startLogin(ctx, node)
		c.logins[node.ID] = l
	}
	select {
	case <-l.done:
		delete(c.logins, node.ID)
		if l.err != nil && c.failure == nil {
			c.failure = c.lockout(node.ID)
		}
		return l.session, l.err
	case <-ctx.Done():
		return nil, errLoggingIn
	}
}

func (c *client) startLogin(ctx context.Context, node cluster.Node) *login {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loginTimeout)
	l := &login{done: make(chan struct{}), cancel: cancel}
	go func() {
		defer close(l.done)
		defer cancel()
		s := c.db.open(ctx, node)
		if !s.postgresql() {
			s.do("SET SESSION TRANSACTION ISOLATION LEVEL %s", strings.ToUpper(s.config.Level))
		}
		if l.err = s.err; s.err == nil {
			l.session = s.session
		} else {
			s.close()
		}
		if ctx.Err() == nil { // a node that does not respond is not busy with refusals
			c.noteLogin(node.ID, s.err)
		}
	}()
	return l
}

func (l *login) failed() bool {
	select {
	case <-l.done:
		return l.err != nil
	default:
		return false
	}
}

// abandon ends a login whose session nobody will use.
func (l *login) abandon() {
	l.cancel()
	if <-l.done; l.session != nil {
		l.session.close()
	}
}

// admit returns the node's latest refusal if it is too early for another login.
func (c *Connection) admit(id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	node := c.node(id)
	if time.Since(node.admitted) < loginRetry && node.refusal != nil {
		return node.refusal
	}
	node.admitted = time.Now()
	return nil
}

// noteLogin records the result of a login.
func (c *Connection) noteLogin(id string, refusal error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	node := c.node(id)
	node.refusal = refusal
	if refusal == nil || !wire.IsOwnLimit(refusal.Error()) {
		node.limited = time.Time{}
	} else if node.limited.IsZero() {
		node.limited = time.Now()
	}
}

// limitGrace is how long a limit of coup's user may refuse every login. Abandoned sessions may fill it for a while.
const limitGrace = 10 * time.Second

// lockout returns an error if such a limit keeps clients from a node. That is no outage of the system.
func (c *Connection) lockout(id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	node := c.node(id)
	if node.limited.IsZero() || node.admitted.Sub(node.limited) < limitGrace {
		return nil
	}
	return fmt.Errorf("%s refuses coup's login: %w. Raise that limit, or lower --concurrency", id,
		node.refusal)
}
