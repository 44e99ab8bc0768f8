package endpoints

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// connectTimeout bounds connecting and logging in, where no operation is waiting for it.
const connectTimeout = 10 * time.Second

// statusTimeout bounds a status request on an open session.
const statusTimeout = 2 * time.Second

// direct is the systems.Connection of coup's own clients.
type direct struct {
	system    *System
	namespace string
	load      load
	observers map[string]chan *link // by node; each holds its link unless that is in use
	emptied   sync.Map              // has the nodes at which a status request found a primary without the namespace
	sightings sync.Map              // by node: the latest sighting
	ended     context.Context
	end       context.CancelFunc
	requests  sync.WaitGroup
}

func newDirect(s *System, namespace string, l load) *direct {
	d := &direct{system: s, namespace: namespace, load: l, observers: map[string]chan *link{}}
	d.ended, d.end = context.WithCancel(context.Background())
	for _, t := range s.targets {
		d.observers[t.node] = make(chan *link, 1)
		d.observers[t.node] <- d.link(t, nil)
	}
	return d
}

// A link keeps a session at a target's current address. One goroutine may use it at a time.
type link struct {
	protocol  *protocol
	target    *target
	budget    *budget // nil for status requests
	namespace string
	rechecks  bool // each status request looks for the namespace, because the clients do not use links
	// renewal is how long a writer's session is kept at a replica. A proxy may have left it at the former primary.
	renewal  time.Duration
	session  session // nil if there is none
	address  string  // of session
	opened   time.Time
	lost     bool     // the latest status request got no response on an open session
	verified bool     // session has seen the namespace
	primary  sighting // the first status request that found the current primary
}

func (d *direct) link(t *target, within *budget) *link {
	l := &link{protocol: d.system.protocol, target: t, budget: within, namespace: d.namespace, renewal: resolveInterval}
	l.rechecks = d.system.sqlState().chosen
	if len(d.system.writers()) > 1 { // then it is normal for one to be a replica
		l.renewal *= 10
	}
	return l
}

// open returns the session. A name or a proxy may have come to lead elsewhere, so nothing may be written there unless
// l.verified is set.
func (l *link) open(ctx context.Context) (_ session, err error) {
	if l.session != nil && l.verified && l.address == l.target.address() {
		return l.session, nil
	}
	l.close()
	if l.session, l.address, err = l.protocol.connect(ctx, l.target, l.namespace, l.budget); err == nil {
		l.verified, err = l.session.exists(ctx)
	}
	l.opened = time.Now()
	if l.target.noteLogin(err, l.opened); err != nil {
		l.close()
		return nil, fmt.Errorf("unreachable: %w", err)
	}
	return l.session, nil
}

func (l *link) close() {
	if l.session != nil {
		l.session.close()
		l.session = nil
	}
}

func (l *link) status(ctx context.Context) (status, error) {
	connecting, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	lost := l.lost
	l.lost = false
	begun := time.Now()
	s, err := l.open(connecting)
	if err != nil {
		return status{}, err
	}
	asking, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	asked := time.Now()
	st, err := s.status(asking)
	l.lost = err != nil && time.Since(asked) > statusTimeout/2
	// If a new session works at once, the server was not slow: something on the way has dropped the connections.
	if lost && err == nil && time.Since(begun) < statusTimeout/2 {
		l.target.budget.dropAbandoned()
	}
	if err == nil && l.rechecks {
		l.verified, err = s.exists(asking)
	}
	if err == nil && !l.verified {
		err = errNoData
	}
	if err != nil || !st.primary && !l.target.Reader && time.Since(l.opened) > l.renewal {
		l.close()
	}
	return st, err
}

// Observe implements systems.Connection. The request goes on after ctx has ended, because connecting to a distant
// server may take longer than any one round of status requests.
func (d *direct) Observe(ctx context.Context, node cluster.Node) record.Observation {
	silent := record.Observation{Node: node.ID, Error: "timeout: no response to a status request"}
	var l *link
	select {
	case l = <-d.observers[node.ID]:
	case <-ctx.Done():
		return silent
	}
	result := make(chan record.Observation, 1)
	d.requests.Go(func() {
		defer func() { d.observers[node.ID] <- l }()
		o := record.Observation{Node: node.ID}
		fresh := d.sighting(node.ID)
		switch st, err := l.status(d.ended); {
		case err != nil:
			if o.Error = err.Error(); st.primary && errors.Is(err, errNoData) {
				d.emptied.Store(node.ID, true)
			}
		case st.primary:
			d.system.noteHazards(l.target, st.hazards)
			o.Role, o.Server = "leader", l.target.identify(st, time.Now())
			o.Rival = l.rival(fresh, st)
		default:
			o.Role = "follower"
		}
		result <- o
	})
	select {
	case o := <-result:
		return o
	case <-ctx.Done():
		return silent
	}
}

// Close implements systems.Connection.
func (d *direct) Close() {
	d.end()
	d.requests.Wait()
	for _, observer := range d.observers {
		l := <-observer
		l.close()
		observer <- l
	}
}

// Client implements systems.Connection.
func (d *direct) Client() workload.Client { return &directClient{d, map[string]*link{}} }

// A directClient has a link to each node that it has used.
type directClient struct {
	*direct
	links map[string]*link
}

// Do implements workload.Client.
func (c *directClient) Do(ctx context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	value, err := c.do(ctx, op)
	if systems.End(&done, err); err == nil && op.F.HasResult() {
		done.Value = value
	}
	return done
}

func (c *directClient) do(ctx context.Context, op workload.Op) (history.Value, error) {
	if c.links[op.Node] == nil {
		t := c.system.target(op.Node)
		if t == nil {
			return nil, systems.Failed(errUnknownNode)
		}
		c.links[op.Node] = c.link(t, &t.budget)
	}
	l := c.links[op.Node]
	s, err := l.open(ctx)
	if err != nil {
		return nil, systems.Failed(err)
	}
	if !l.verified && op.F != history.Read { // a read is harmless, and shows the checkers what any client would see
		return nil, c.withoutData(ctx, l)
	}
	value, err := s.do(ctx, c.load, op)
	if isMissing(err) && !c.load.mayLoseData() {
		err = systems.Impossible(err)
	}
	if err == nil || errors.Is(err, systems.ErrMismatch) || errors.Is(err, errConflict) {
		return value, err
	}
	l.close() // also after a refusal, since a new connection may reach the new primary
	if !systems.Harmless(err) && (ctx.Err() != nil || errors.As(err, new(net.Error))) {
		err = errors.New(systems.Reason(err))
	}
	return nil, err
}

// withoutData returns the error of an operation that is not sent, because the server lacks the namespace.
func (c *directClient) withoutData(ctx context.Context, l *link) error {
	switch st, err := l.session.status(ctx); {
	case err != nil:
		return systems.Failed(err)
	case !st.primary && !l.target.Reader:
		return systems.Failed(errReplica)
	case c.load.mayLoseData():
		return systems.Failed(errNoData)
	}
	return systems.Failed(systems.Impossible(errNoData))
}

// mayLoseData reports whether a declared guarantee can allow a loss. The workload's reads then decide the verdict.
func (l load) mayLoseData() bool { return l.workload == "set" || l.workload == workload.Default }

// Close implements io.Closer.
func (c *directClient) Close() error {
	for _, l := range c.links {
		l.close()
	}
	return nil
}
