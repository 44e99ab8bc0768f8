package client

import (
	"container/list"
	"context"
	"errors"
	"net/http"
	"time"

	"coup/raftnode/api"
)

// A Live is a session that is kept alive in the background while this process runs and can reach the cluster. Keys
// written through it are deleted when it ends, which makes it suitable for locks and service registration.
type Live struct {
	db      *DB
	session *Session
	ttl     time.Duration
	lost    chan struct{}

	keeper  *keeper
	place   *list.Element // position in keeper.lives; nil after keep-alives have stopped
	touched time.Time     // when the last successful keep-alive was sent
	over    *time.Timer   // fires ttl after touched
}

// Live opens a session and keeps it alive. The cluster ends the session if it receives no keep-alive for ttl.
func (d *DB) Live(ctx context.Context, ttl time.Duration) (*Live, error) {
	l := &Live{db: d, ttl: ttl, lost: make(chan struct{})}
	err := d.try(ctx, func(ctx context.Context, node string) (err error) {
		l.touched = time.Now()
		l.session, err = d.client.OpenSession(ctx, node, ttl)
		return err
	})
	if err != nil {
		return nil, err
	}
	d.keep(l)
	return l, nil
}

// ID returns the session ID; see api.Operation.LivesWith.
func (l *Live) ID() uint64 { return l.session.ID() }

// Lost returns a channel that is closed when the session has ended, or may have ended because the cluster was
// unreachable for the TTL. From then on, you must not rely on any lock held through the session.
func (l *Live) Lost() <-chan struct{} { return l.lost }

// Put sets a key that is deleted when the session ends, unless the key has been modified since.
func (l *Live) Put(ctx context.Context, key, value string) (Result, error) {
	return l.put(ctx, key, value, nil)
}

// Create is like Put, but requires the key to be absent. If the key exists, the error is of type api.CASMismatch and
// carries the key's Value and Revision. The result's Revision is a fencing token: every later holder of the key gets a
// higher one.
func (l *Live) Create(ctx context.Context, key, value string) (Result, error) {
	absent := uint64(0)
	return l.put(ctx, key, value, &absent)
}

func (l *Live) put(ctx context.Context, key, value string, revision *uint64) (Result, error) {
	return l.db.changeKey(ctx, true, conditional(l.db.client, http.MethodPut, key, func(in api.InSession) any {
		return api.WriteRequest{Value: &value, IfRevision: revision, LivesWith: l.ID(), InSession: in}
	}))
}

// Close ends the session, which deletes its keys. If Close fails, the session expires after its TTL.
func (l *Live) Close(ctx context.Context) error {
	l.leave()
	err := l.db.try(ctx, func(ctx context.Context, node string) error { return l.session.Close(ctx, node) })
	if refused, ok := errors.AsType[*Error](err); ok && refused.Type == api.SessionExpired {
		return nil
	}
	return err
}
