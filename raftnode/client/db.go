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

// DB is a cluster as one store. It finds the leader and goes on to another node when one does not answer, until the
// context of the call is done. It learns which members come later, and so outlives those that it was opened with. A
// change takes effect at most once: DB sends it in a session, and so may send it again when an answer was lost. While
// the cluster has no room for another session, it sends each change once. Use a Client where that must always be so. It
// is safe for concurrent use.
//
// Every error is an *Error. If it is not Definite, the change may have taken effect, or may yet.
type DB struct {
	client *Client
	nodes  []string      // by their addresses
	places chan struct{} // of changes under way, fewer than a session keeps answers

	members members
	keepers keepers

	mu      sync.Mutex
	session *Session // of changes; nil before the first one
}

const (
	// sessionTTL is how long a DB's session lives that sends nothing. The next change opens another.
	sessionTTL = time.Minute
	// mostChanges may be under way at a time; more wait.
	mostChanges = 128
	// pause is about how long a call waits once all nodes were tried, and twice as long after each further round, up to
	// mostPause: who cannot keep up is not to be asked the more often for it, nor by all at once.
	pause     = 100 * time.Millisecond
	mostPause = 500 * time.Millisecond
)

// Open makes a store of the cluster that has nodes at some addresses, each HOST:PORT or a URL as New takes it. One node
// is enough to find the leader; give more, in case that one is down. It does not connect yet.
func Open(addresses ...string) (*DB, error) {
	return OpenWith(Options{}, addresses...)
}

// OpenWith is Open with options. Their FollowURLs is always set, and Timeout bounds one attempt.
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
		return nil, errors.New("client: no address of a node")
	}
	c, err := New(nodes, o)
	if err != nil {
		return nil, err
	}
	return Over(c, names...), nil
}

// Over makes a store of the cluster whose nodes a client knows, and asks some of them, one at least, in this order.
// Close closes the client.
func Over(c *Client, nodes ...string) *DB {
	return &DB{client: c, nodes: nodes, places: make(chan struct{}, mostChanges)}
}

// Close ends the session and drops the connections.
func (d *DB) Close() {
	d.members.close()
	d.mu.Lock()
	s := d.session
	d.session = nil
	d.mu.Unlock()
	if s != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s.Close(ctx, d.inTurn()[0]) // otherwise it ends by itself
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

// Create sets a key that is absent. If it is there, the error is of type api.CASMismatch, and has its Value and
// Revision.
func (d *DB) Create(ctx context.Context, key, value string) (Result, error) {
	return d.Update(ctx, key, value, 0)
}

// Update sets a key that has this revision. If it has another, the error is that of Create; if it is absent, the type
// is api.KeyNotFound.
func (d *DB) Update(ctx context.Context, key, value string, revision uint64) (Result, error) {
	return d.changeKey(ctx, true, conditional(d.client, http.MethodPut, key, func(in api.InSession) any {
		return api.WriteRequest{Value: &value, IfRevision: &revision, InSession: in}
	}))
}

// Delete deletes a key. If it is absent, the error is of type api.KeyNotFound.
func (d *DB) Delete(ctx context.Context, key string) (Result, error) {
	return d.changeKey(ctx, false, operation(d.client, func(in place) *apipb.Request { return remove(key, in) }))
}

// Transact changes several keys at once, or none of them. Whether the conditions held is in the answer, and no error.
func (d *DB) Transact(ctx context.Context, t api.TransactionRequest) (api.TransactionAnswer, error) {
	got, err := d.change(ctx, true, transaction(d.client, t))
	return got.done, err
}

// Keys are all keys in a range, as they were at one moment. An error ends them. Use Read to watch them from there on.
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

// pages hands out a listing until use is false, or after an error.
func (d *DB) pages(ctx context.Context, r Range, use func(api.KeyList, error) bool) {
	var page api.KeyList
	node := ""
	err := d.try(ctx, func(ctx context.Context, asked string) (err error) {
		page, node, err = d.client.keys(ctx, asked, r, "", 0)
		return err
	})
	for err == nil && use(page, nil) && page.More {
		next, failed := d.client.MoreKeys(ctx, node, page, 0)
		for range 2 { // the answer may have been lost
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

// Snapshot is what Read returns: the keys of a range, and the revision at which they were so.
type Snapshot struct {
	Keys     []api.KeyValue
	Revision uint64
}

// Read is all keys in a range as they were at one revision, from which Watch can go on.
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

// Watch tells what becomes of the keys in a range after a revision, in order and without a gap, until the context is
// done. An error ends it. One of type api.Compacted means that no node remembers all changes since: read the keys
// again, and watch from there.
func (d *DB) Watch(ctx context.Context, r Range, after uint64) iter.Seq2[api.KeyChange, error] {
	return func(yield func(api.KeyChange, error) bool) {
		for {
			var got api.Changes
			forgotten := 0
			err := d.try(ctx, func(ctx context.Context, node string) (err error) {
				got, err = d.client.Changes(ctx, node, r, after)
				if e, ok := errors.AsType[*Error](err); ok && e.Type == api.Compacted {
					if forgotten++; forgotten < len(d.all()) {
						e.Type = api.NotReady // another node may remember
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

// Passing reports whether an error says nothing about the request itself: another node, or the same one a little later,
// may do it.
func Passing(err error) bool {
	var e *Error
	return errors.As(err, &e) && slices.Contains([]api.ErrorType{
		Unreachable, ConnectionLost, api.Timeout, api.Unavailable, api.NotLeader, api.NotReady, api.Transferring,
		api.Overloaded, api.Superseded,
	}, e.Type)
}

// try asks one node after the other until one answers, or refuses for good. Each may take its share of the time that is
// left, so that one that is silent leaves some for the others.
func (d *DB) try(ctx context.Context, ask func(ctx context.Context, node string) error) error {
	var said *Error // by a node that was there: it tells more than that another one is not, or that our time was up
	for wait := pause; ; wait = min(2*wait, mostPause) {
		var err error
		for i, nodes := 0, d.inTurn(); i < len(nodes) && (i == 0 || ctx.Err() == nil); i++ {
			left := len(nodes) - i
			if left == 1 && i > 0 && d.client.turns.isSilent(d.client.host(nodes[i])) {
				left = 2 // meanwhile another may have come to lead
			}
			attempt, end := share(ctx, left)
			err = ask(attempt, nodes[i])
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
				told.Err = err // errors.Is still finds a deadline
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

// inTurn are the nodes to ask, in this order.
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

// change sends a command until it is answered, and always in the session and under the sequence of the first attempt
// that may have taken effect.
func (d *DB) change(ctx context.Context, found bool, send attempt) (got success, err error) {
	select {
	case d.places <- struct{}{}:
		defer func() { <-d.places }()
	case <-ctx.Done():
		return got, &Error{Type: api.Timeout, Message: fmt.Sprintf("more than %d changes are under way: %v", mostChanges,
			ctx.Err()), Definite: true, Err: ctx.Err()}
	}
	var doubt *Session // in which an attempt may have taken effect
	var sequence uint64
	var unknown error // of a change outside of a session, which must not be sent again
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
		case refused.Type == api.SessionExpired: // it was idle for long, and nothing was done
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

// open is the session of changes, which it begins if there is none.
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
			refused.Definite = true // of the change: it was not sent. A session that nobody knows ends by itself.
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
