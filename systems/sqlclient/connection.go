package sqlclient

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/systems"
	"coup/workload"
	"coup/workload/sqlspec"
)

const (
	setupTimeout   = 2 * time.Minute // for creating the schema and probing the server
	observeTimeout = 2 * time.Second // a status request outlives its caller, so that a slow login can complete
)

// A Connection is the access to one cluster.
type Connection struct {
	db      *Database
	nodes   func() []cluster.Node
	opened  time.Time
	seed    uint64
	omitted []string
	ended   context.Context
	end     context.CancelFunc
	workers sync.WaitGroup

	operations atomic.Uint64 // of all clients so far
	throttle   throttle

	mu       sync.Mutex
	features *features // nil until the schema exists
	setup    chan struct{}
	setupErr error
	leader   string
	state    map[string]*nodeState
}

var _ systems.Connection = (*Connection)(nil)

// nodeState is what a Connection knows about a node. Connection.mu guards all but observer.
type nodeState struct {
	hasSchema bool         // it has shown the schema, so it must never lose it
	refusal   error        // of the latest login
	limited   time.Time    // since when a limit of the user has refused every login; zero if it has not
	admitted  time.Time    // when the latest login of a client began
	observer  chan session // holds the session for status requests, or nil, while none is in flight
}

// Connect returns a connection to a cluster. The first request to a writable node creates the schema.
func (d *Database) Connect(o systems.Settings, nodes func() []cluster.Node) *Connection {
	c := &Connection{db: d, nodes: nodes, seed: o.Cluster.Seed, omitted: strings.Fields(o.Omit),
		opened: time.Now(), state: map[string]*nodeState{}}
	c.ended, c.end = context.WithCancel(context.Background())
	d.mu.Lock()
	defer d.mu.Unlock()
	d.connections[c], d.seed = true, c.seed
	return c
}

// Client implements systems.Connection.
func (c *Connection) Client() workload.Client {
	return &client{Connection: c, sessions: map[string]session{}, logins: map[string]*login{}}
}

// Close implements systems.Connection.
func (c *Connection) Close() {
	c.end()
	c.workers.Wait()
	c.db.mu.Lock()
	delete(c.db.connections, c)
	clear(c.db.complaints) // they are not about the next cluster
	c.db.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, node := range c.state {
		select {
		case s := <-node.observer:
			(&script{session: s}).close()
		default: // it was closed before
		}
	}
}

// node returns the state of a node. The caller holds c.mu.
func (c *Connection) node(id string) *nodeState {
	if c.state[id] == nil {
		c.state[id] = &nodeState{observer: make(chan session, 1)}
		c.state[id].observer <- nil
	}
	return c.state[id]
}

var errSettingUp = errors.New("the tables are being created")

// ready returns the features to use on the node of a script. It fails the script if the schema is not there yet.
func (c *Connection) ready(s *script, node cluster.Node) *features {
	c.mu.Lock()
	f, seen := c.features, c.node(node.ID).hasSchema
	c.mu.Unlock()
	if seen || s.err != nil {
		return f
	}
	if f == nil {
		if f, s.err = c.awaitSetup(s.ctx, node); s.err != nil {
			return nil
		}
	}
	if s.readMeta() == nil && s.err == nil {
		s.err = errors.New("the tables have not reached this node")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.node(node.ID).hasSchema = c.node(node.ID).hasSchema || s.err == nil
	return f
}

// awaitSetup starts the setup at a node, unless it is in progress elsewhere, and waits for it.
func (c *Connection) awaitSetup(ctx context.Context, node cluster.Node) (*features, error) {
	c.mu.Lock()
	if c.setup == nil && c.features == nil && c.ended.Err() == nil {
		c.setup = make(chan struct{})
		c.workers.Go(func() {
			f, err := c.setUp(node)
			c.mu.Lock()
			defer c.mu.Unlock()
			close(c.setup)
			c.features, c.setupErr, c.setup = f, err, nil
		})
	}
	done := c.setup
	c.mu.Unlock()
	if done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.features != nil:
		return c.features, nil
	case c.setupErr != nil:
		return nil, fmt.Errorf("could not create the tables: %v", c.setupErr)
	}
	return nil, errSettingUp
}

// setUp creates the schema unless it exists, and probes the server unless another connection has.
func (c *Connection) setUp(node cluster.Node) (*features, error) {
	ctx, cancel := context.WithTimeout(c.ended, setupTimeout)
	defer cancel()
	s := c.db.open(ctx, node)
	defer s.close()
	c.db.mu.Lock()
	f := c.db.features
	c.db.mu.Unlock()
	meta := s.readMeta()
	if (meta == nil || f == nil) && s.isReadOnly() {
		return nil, errReadOnly
	}
	if meta == nil || s.config.sharesServer() { // a soak that is resumed without a namespace has no marker
		s.requireOwnership()
	}
	if meta == nil {
		if s.config.Ready != "" && !s.send(s.config.Ready).isTrue() && s.err == nil {
			return nil, errors.New("the query of the key ready has not returned true")
		}
		s.createSchema()
		if s.err != nil {
			return nil, s.err
		}
		if meta = s.readMeta(); meta == nil && s.err == nil {
			return nil, errors.New("they were gone at once")
		}
	}
	if f == nil && s.err == nil {
		f = s.probe(meta)
	}
	if s.err != nil {
		return nil, s.err
	}
	c.db.mu.Lock()
	defer c.db.mu.Unlock()
	c.db.features = f
	return f.without(s.config, c.omitted), nil
}

var errReadOnly = errors.New("the node is read-only")

// Observe implements systems.Connection.
func (c *Connection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	c.mu.Lock()
	idle := c.node(node.ID).observer
	c.mu.Unlock()
	observed := make(chan record.Observation, 1)
	select {
	case held := <-idle:
		c.workers.Go(func() {
			var o record.Observation
			o, held = c.observe(held, node)
			idle <- held
			observed <- o
		})
	case <-ctx.Done():
	}
	select {
	case o := <-observed:
		return o
	case <-ctx.Done():
		return record.Observation{Node: node.ID, Error: "no response in time"}
	}
}

// observe uses held, or a new session if that is nil. It returns the session to use next time.
func (c *Connection) observe(held session, node cluster.Node) (record.Observation, session) {
	ctx, cancel := context.WithTimeout(c.ended, observeTimeout)
	defer cancel()
	s := &script{ctx: ctx, config: &c.db.config, session: held}
	if held == nil {
		if s = c.db.open(ctx, node); s.err == nil {
			c.noteLogin(node.ID, nil)
		}
	}
	o, readOnly := record.Observation{Node: node.ID}, s.isReadOnly()
	if !readOnly {
		c.ready(s, node)
	}
	if s.err != nil {
		s.close()
		o.Error = s.config.redact(s.err.Error())
		return o, nil
	}
	if !s.config.SinglePrimary {
		return o, s.session
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if o.Role = "follower"; !readOnly {
		o.Role, c.leader = "leader", node.ID
	} else if c.leader == node.ID {
		c.leader = ""
	}
	o.Leader = c.leader
	return o, s.session
}

// unused returns the spellings and paths that the connection could have used, and that are not among the used ones.
func (c *Connection) unused(used map[string]bool) (names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.features == nil {
		return nil
	}
	note := func(name string) {
		if !used[name] {
			names = append(names, name)
		}
	}
	for _, s := range c.features.spellings {
		note(s.name)
	}
	for _, paths := range c.features.paths {
		for _, p := range paths {
			if p.table != "removed" {
				note(p.String())
			}
		}
	}
	for _, p := range c.features.indexes {
		if c.features.isProven(p) {
			note(p.audited())
		}
	}
	for _, e := range extras {
		if c.features.has[e.needs] {
			note(e.name)
		}
	}
	for _, kind := range []string{sqlspec.Savepoint, sqlspec.Prepared, sqlspec.InlineDDL} {
		if c.features.has[kind] {
			note(kind)
		}
	}
	return names
}
