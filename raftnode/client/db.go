package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
)

// A DB presents a cluster as a single key-value store. It finds the leader, and fails over to other nodes until the
// call's context is done. It also discovers new members, so it keeps working after its initial nodes have been
// replaced. It is safe for concurrent use.
//
// A write takes effect at most once. The DB sends it in a session, which makes it safe to retry when a response is
// lost. While the cluster has no room for another session, the DB sends writes without one and does not retry them if
// the outcome is unknown. Use a Client if writes must never be resent.
//
// Every error is an *Error. If it is not Definite, the write may have taken effect, or may still do so.
type DB struct {
	client *Client
	nodes  []string      // the initial nodes, named by their addresses
	places chan struct{} // semaphore that keeps concurrent writes below a session's response limit

	members members
	keepers keepers

	mu      sync.Mutex
	session *Session // the session for writes; nil before the first write
}

const (
	// sessionTTL is the idle timeout of a DB's session. After it expires, the next write opens another session.
	sessionTTL = time.Minute
	// mostChanges is the maximum number of concurrent writes. Further writes wait.
	mostChanges = 128
	// pause is the average backoff after a call has tried every node. It doubles with each round, up to mostPause, so
	// that retries do not add load to an overloaded cluster. Jitter keeps clients from retrying in step.
	pause     = 100 * time.Millisecond
	mostPause = 500 * time.Millisecond
)

// Open returns a DB for the cluster with nodes at the given addresses. Each address is HOST:PORT or a URL that New
// accepts. One node is enough to find the leader, but give several in case one is down. Open does not connect.
func Open(addresses ...string) (*DB, error) {
	return OpenWith(Options{}, addresses...)
}

// OpenWith is like Open but takes options. It always sets FollowURLs, and Timeout applies to each attempt.
func OpenWith(o Options, addresses ...string) (*DB, error) {
	o.FollowURLs = true
	nodes := make(map[string]string)
	var names []string
	for _, a := range addresses {
		url := a
		if !strings.Contains(a, "://") {
			url = "http://" + a
		}
		nodes[a] = url
		names = append(names, a)
	}
	if len(names) == 0 {
		return nil, errors.New("client: no node address was given")
	}
	c, err := New(nodes, o)
	if err != nil {
		return nil, err
	}
	return Over(c, names...), nil
}

// Over returns a DB that uses an existing client and initially tries the given nodes in order. At least one node is
// required. Closing the DB closes the client.
func Over(c *Client, nodes ...string) *DB {
	return &DB{client: c, nodes: nodes, places: make(chan struct{}, mostChanges)}
}

// Close ends the DB's session and closes its connections.
func (d *DB) Close() {
	d.members.close()
	d.mu.Lock()
	s := d.session
	d.session = nil
	d.mu.Unlock()
	if s != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s.Close(ctx, d.inTurn()[0]) // if this fails, the session expires
	}
	d.client.Close()
}

// Get reads a key. The read is linearizable. If the key is absent, Found is false.
func (d *DB) Get(ctx context.Context, key string) (r Result, err error) {
	err = d.try(ctx, func(ctx context.Context, node string) error {
		r, err = d.client.Read(ctx, node, key)
		return err
	})
	return r, err
}

// Put sets a key.
func (d *DB) Put(ctx context.Context, key, value string) (Result, error) {
	return d.changeKey(ctx, true, operation(d.client, func(in place) *apipb.Request { return write(key, value, in) }))
}

// Create sets a key only if it is absent. If the key exists, the error is of type api.CASMismatch and carries the key's
// Value and Revision.
func (d *DB) Create(ctx context.Context, key, value string) (Result, error) {
	return d.Update(ctx, key, value, 0)
}

// Update sets a key only if it has the given revision. If the revision differs, the error is the same as for Create. If
// the key is absent, the error is of type api.KeyNotFound.
func (d *DB) Update(ctx context.Context, key, value string, revision uint64) (Result, error) {
	return d.changeKey(ctx, true, conditional(d.client, http.MethodPut, key, func(in api.InSession) any {
		return api.WriteRequest{Value: &value, IfRevision: &revision, InSession: in}
	}))
}

// Delete deletes a key. If it is absent, the error is of type api.KeyNotFound.
func (d *DB) Delete(ctx context.Context, key string) (Result, error) {
	return d.changeKey(ctx, false, operation(d.client, func(in place) *apipb.Request { return remove(key, in) }))
}

// Transact executes a transaction atomically. A failed condition is not an error: check Succeeded in the response.
func (d *DB) Transact(ctx context.Context, t api.TransactionRequest) (api.TransactionAnswer, error) {
	got, err := d.change(ctx, true, transaction(d.client, t))
	return got.done, err
}

// Keys iterates over the keys in a range, all as of one revision. The iteration stops after an error. To watch the
// range afterwards, use Read, which also returns the revision.
func (d *DB) Keys(ctx context.Context, r Range) iter.Seq2[api.KeyValue, error] {
	return func(yield func(api.KeyValue, error) bool) {
		d.pages(ctx, r, func(page api.KeyList, err error) bool {
			if err != nil {
				return yield(api.KeyValue{}, err)
			}
			for _, one := range page.Keys {
				if !yield(one, nil) {
					return false
				}
			}
			return true
		})
	}
}

// pages calls use for each page of a listing. It stops when use returns false, or after passing it an error.
func (d *DB) pages(ctx context.Context, r Range, use func(api.KeyList, error) bool) {
	var page api.KeyList
	node := ""
	err := d.try(ctx, func(ctx context.Context, asked string) (err error) {
		page, node, err = d.client.keys(ctx, asked, r, "", 0)
		return err
	})
	for err == nil && use(page, nil) && page.More {
		next, failed := d.client.MoreKeys(ctx, node, page, 0)
		for range 2 { // the response may have been lost
			if failed == nil || !Passing(failed) {
				break
			}
			next, failed = d.client.MoreKeys(ctx, node, page, 0)
		}
		page, err = next, failed
	}
	if err != nil {
		use(api.KeyList{}, err)
	}
}

// A Snapshot holds the keys of a range as of one revision.
type Snapshot struct {
	Keys     []api.KeyValue
	Revision uint64
}

// Read returns all keys in a range as of one revision. Pass that revision to Watch to follow later changes.
func (d *DB) Read(ctx context.Context, r Range) (s Snapshot, err error) {
	d.pages(ctx, r, func(page api.KeyList, failed error) bool {
		err = failed
		s.Keys, s.Revision = append(s.Keys, page.Keys...), page.Revision
		return true
	})
	if err != nil {
		return Snapshot{}, err
	}
	return s, nil
}

// Watch iterates over the changes to a range after the given revision, in order and without gaps, until ctx is done.
// The iteration stops after an error. An error of type api.Compacted means that no node still has all of these changes:
// call Read again, and watch from its revision.
func (d *DB) Watch(ctx context.Context, r Range, after uint64) iter.Seq2[api.KeyChange, error] {
	return func(yield func(api.KeyChange, error) bool) {
		for {
			var got api.Changes
			forgotten := 0
			err := d.try(ctx, func(ctx context.Context, node string) (err error) {
				got, err = d.client.Changes(ctx, node, r, after)
				if e, ok := errors.AsType[*Error](err); ok && e.Type == api.Compacted {
					if forgotten++; forgotten < len(d.all()) {
						e.Type = api.NotReady // another node may still have the changes
					}
				}
				return err
			})
			if err != nil {
				yield(api.KeyChange{}, err)
				return
			}
			for _, c := range got.Changes {
				if !yield(c, nil) {
					return
				}
			}
			after = got.Revision
		}
	}
}

// Passing reports whether err is transient: the same request may succeed on another node, or on the same node later.
func Passing(err error) bool {
	var e *Error
	return errors.As(err, &e) && slices.Contains([]api.ErrorType{
		Unreachable, ConnectionLost, api.Timeout, api.Unavailable, api.NotLeader, api.NotReady, api.Transferring,
		api.Overloaded, api.Superseded,
	}, e.Type)
}

// try calls sendTo for one node after another until it succeeds, fails permanently, or ctx is done. Each attempt gets
// only a share of the remaining time, so that an unresponsive node cannot use it all.
func (d *DB) try(ctx context.Context, sendTo func(ctx context.Context, node string) error) error {
	var said *Error // latest rejection from a node; more informative than a connection failure or timeout
	for wait := pause; ; wait = min(2*wait, mostPause) {
		var err error
		for i, nodes := 0, d.inTurn(); i < len(nodes) && (i == 0 || ctx.Err() == nil); i++ {
			left := len(nodes) - i
			if left == 1 && i > 0 && d.client.turns.isSilent(d.client.host(nodes[i])) {
				left = 2 // leave time for another round, in case there is a new leader
			}
			attempt, end := share(ctx, left)
			err = sendTo(attempt, nodes[i])
			end()
			if err == nil || !Passing(err) {
				d.learn()
				return err
			}
			e, ok := errors.AsType[*Error](err)
			if ok && e.Status == 0 && !errors.Is(ctx.Err(), context.Canceled) {
				d.client.turns.missed(d.client.host(e.Node))
			}
			switch {
			case !ok || !e.Definite:
			case e.Status != 0:
				said = e
			case said != nil:
				told := *said
				told.Err = err // so that errors.Is still matches a deadline error
				err = &told
			}
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(wait/2 + rand.N(wait)):
		}
	}
}

// inTurn returns the nodes in the order in which to try them.
func (d *DB) inTurn() []string { return d.client.turns.of(d.all(), d.client.host) }

func operation(c *Client, request func(place) *apipb.Request) attempt {
	return func(ctx context.Context, node string, in place) (success, error) {
		return c.operate(ctx, node, request(in))
	}
}

func (d *DB) changeKey(ctx context.Context, found bool, send attempt) (Result, error) {
	got, err := d.change(ctx, found, send)
	return result(got.Answer, found, err)
}

// change retries a write until it gets a response. Once an attempt may have taken effect, every retry uses that
// attempt's session and sequence number.
func (d *DB) change(ctx context.Context, found bool, send attempt) (got success, err error) {
	select {
	case d.places <- struct{}{}:
		defer func() { <-d.places }()
	case <-ctx.Done():
		return got, &Error{Type: api.Timeout, Message: fmt.Sprintf("more than %d changes are in flight: %v", mostChanges,
			ctx.Err()), Definite: true, Err: ctx.Err()}
	}
	var doubt *Session // the session of an attempt that may have taken effect
	var sequence uint64
	var unknown error // indefinite error from a write without a session, which must not be resent
	err = d.try(ctx, func(ctx context.Context, node string) error {
		var refused *Error
		if doubt != nil {
			got, err = doubt.again(ctx, node, sequence)
			return err
		}
		s, err := d.open(ctx, node)
		if errors.As(err, &refused) && refused.Type == api.Overloaded {
			if got, err = send(ctx, node, place{}); errors.As(err, &refused) && !refused.Definite {
				unknown = err
				return nil
			}
		}
		if s == nil {
			return err
		}
		got, err = s.first(ctx, node, found, send)
		switch {
		case !errors.As(err, &refused):
		case !refused.Definite:
			doubt, sequence = s, refused.Sequence
		case refused.Type == api.SessionExpired: // the session expired while idle; the write had no effect
			d.drop(s)
			refused.Type = api.NotReady
		}
		return err
	})
	if doubt != nil && err != nil {
		doubt.Abandon(sequence)
	}
	return got, cmp.Or(unknown, err)
}

// open returns the session for writes, opening one if necessary.
func (d *DB) open(ctx context.Context, node string) (*Session, error) {
	d.mu.Lock()
	s := d.session
	d.mu.Unlock()
	if s != nil {
		return s, nil
	}
	s, err := d.client.OpenSession(ctx, node, sessionTTL)
	if err != nil {
		if refused, ok := errors.AsType[*Error](err); ok {
			refused.Definite = true // the write itself was not sent, and an orphaned session expires
		}
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.session == nil {
		d.session = s
	}
	return d.session, nil
}

func (d *DB) drop(s *Session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.session == s {
		d.session = nil
	}
}
