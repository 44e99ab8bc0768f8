package endpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/sqlclient"
	"coup/workload"
	"coup/workload/sqlspec"
)

// sqlRun is the state of the workload sql. System.mu guards it.
type sqlRun struct {
	chosen bool
	// database belongs to the latest namespace. Before there is one, it only describes what the client can do.
	database  *sqlclient.Database
	namespace string
	skipped   map[string]bool // the nodes that a comparison of replicas has left out
}

// speaksSQL reports whether the workload sql can run at the endpoints.
func (s *System) speaksSQL() bool {
	return s.protocol != nil && s.protocol.link != nil && !workload.IsUserDefined(sqlspec.Workload)
}

// sqlState returns a copy of s.sql.
func (s *System) sqlState() sqlRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.sql
	state.skipped = maps.Clone(state.skipped)
	return state
}

// prepareSQL sets up the SQL client for a namespace, which may be empty. The login and the schema never come from the
// system file, whose table [sql] may be meant for nodes that coup starts.
func (s *System) prepareSQL(namespace, isolation string) (*sqlclient.Database, error) {
	c := sqlclient.Config{Protocol: sqlclient.Protocol(s.protocol.name), Schema: namespace, SinglePrimary: true,
		Isolation: cmp.Or(isolation, s.System.Isolation(), defaultIsolation),
		Identify:  fmt.Sprintf(hasNamespace, "'"+namespace+"'"),
		Open:      s.openLink}
	if t := s.SQL; t != nil {
		if named, err := sqlclient.ParseProtocol(cmp.Or(t.Protocol, s.protocol.name)); err != nil || named != c.Protocol {
			return nil, fmt.Errorf("sql.protocol is %q, but that of the endpoints is %s", t.Protocol, c.Protocol)
		}
		c.Level, c.Ready, c.BeforeCommit, c.Omit = t.Level, t.Ready, t.BeforeCommit, t.Omit
	}
	database, err := sqlclient.New(c)
	if err != nil {
		return nil, fmt.Errorf("sql.%w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sql.database, s.sql.namespace, s.sql.skipped = database, namespace, map[string]bool{}
	return database, nil
}

func (s *System) openLink(ctx context.Context, node string) (sqlclient.Link, error) {
	t := s.target(node)
	if t == nil {
		return sqlclient.Link{}, errUnknownNode
	}
	l := &line{address: t.address(), budget: &t.budget}
	defer l.seal()
	link, err := logIn(t, func() (sqlclient.Link, error) { return s.protocol.link(ctx, t.endpoint, l) })
	t.noteLogin(err, time.Now())
	link.Current = func() bool { return t.address() == l.address }
	return link, err
}

// checkSQL is the part of Check for the workload sql.
func (s *System) checkSQL(o systems.Settings) error {
	switch {
	case !s.speaksSQL():
		return &systems.OptionError{Option: "workload", Problem: "sql needs endpoints with the scheme postgresql or mysql"}
	case len(s.writers()) < len(s.targets):
		return &systems.OptionError{Option: "readers", Problem: "the workload sql sends no transaction to a replica: " +
			"name the replicas in --endpoints, where they are audited and compared with the primary"}
	}
	if _, err := s.prepareSQL("", o.Isolation); err != nil {
		return err
	}
	return cmp.Or(systems.CheckWorkload(s.Name(), o, s.Workloads()...), systems.RejectRaftnodeOptions(s.Name(), o))
}

// schemaChanges returns the maintenance operations of the workload sql, except those whose names a file has taken.
func (s *System) schemaChanges() []systems.Maintenance {
	if !s.speaksSQL() {
		return nil
	}
	all := s.sqlState().database.Maintenance()
	for i := range all {
		all[i].Do = func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
			m := s.sqlState().database.Maintenance()[i] // the namespace is not known yet
			return s.watchCatalog(ctx, at.ID, m.Name, func() error { return m.Do(ctx, at, nodes) })
		}
	}
	return slices.DeleteFunc(all, func(m systems.Maintenance) bool {
		_, operation := s.Maintenance[m.Name]
		_, fault := s.Fault[m.Name]
		return operation || fault
	})
}

// DescribeSQL returns the statements that create the schema of the workload sql, followed by those of the named
// maintenance operations.
func (s *System) DescribeSQL(operations ...string) []string {
	if !s.speaksSQL() {
		return nil
	}
	return s.sqlState().database.Describe(operations...)
}

// ScopeNotes returns sentences about what the workload sql has not tested.
func (s *System) ScopeNotes() []string {
	state := s.sqlState()
	if !state.chosen {
		return nil
	}
	notes := state.database.Notes()
	if len(state.skipped) > 0 {
		notes = append(notes, "The rows of these endpoints were not compared with the primary's, because they did not "+
			"replicate at the end: "+strings.Join(slices.Sorted(maps.Keys(state.skipped)), ", ")+".")
	}
	return notes
}

// A sqlConnection is the systems.Connection of the workload sql. Roles are observed as for any other workload.
type sqlConnection struct {
	*direct
	// all serves every operation but the comparison of replicas, which replicating serves.
	all, replicating *sqlclient.Connection
	hasTables        atomic.Bool
	barrier          atomic.Int64

	comparing sync.Mutex
	compared  atomic.Pointer[[]cluster.Node] // the nodes of replicating
}

func (s *System) connectSQL(o systems.Settings, namespace string) (_ *sqlConnection, err error) {
	state := s.sqlState()
	if state.namespace != namespace {
		if state.database, err = s.prepareSQL(namespace, o.Isolation); err != nil {
			return nil, err
		}
	}
	c := &sqlConnection{direct: newDirect(s, namespace, load{}), all: state.database.Connect(o, s.nodes)}
	c.replicating = state.database.Connect(o, func() []cluster.Node { return *c.compared.Load() })
	return c, nil
}

// Observe implements systems.Connection. A primary counts as silent until the tables have been created there.
func (c *sqlConnection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	o := c.direct.Observe(ctx, node)
	if o.Role != "leader" || c.hasTables.Load() {
		return o
	}
	if setup := c.all.Observe(ctx, node); setup.Error != "" {
		return setup
	}
	c.hasTables.Store(true)
	return o
}

// Close implements systems.Connection.
func (c *sqlConnection) Close() {
	c.all.Close()
	c.replicating.Close()
	c.direct.Close()
}

// Client implements systems.Connection.
func (c *sqlConnection) Client() workload.Client { return &sqlClient{c, c.all.Client()} }

type sqlClient struct {
	connection *sqlConnection
	inner      workload.Client
}

// Do implements workload.Client.
func (c *sqlClient) Do(ctx context.Context, op workload.Op) history.Event {
	if op.Class == sqlspec.Comparison {
		return c.connection.compare(ctx, op)
	}
	if _, emptied := c.connection.emptied.LoadAndDelete(op.Node); emptied {
		done := op.Invocation(0)
		systems.End(&done, systems.Failed(systems.Impossible(errNoData)))
		return done
	}
	return c.inner.Do(ctx, op)
}

// Failure implements workload.Fallible.
func (c *sqlClient) Failure() error { return c.inner.(workload.Fallible).Failure() }

// Close implements io.Closer.
func (c *sqlClient) Close() error { return c.inner.(io.Closer).Close() }

// compare compares the primary with the endpoints that replicate it. A failover may have left the others behind.
func (c *sqlConnection) compare(ctx context.Context, op workload.Op) history.Event {
	c.comparing.Lock()
	defer c.comparing.Unlock()
	nodes, skipped, err := c.replicasOf(ctx, op.Node)
	if err != nil {
		done := op.Invocation(0)
		systems.End(&done, systems.Failed(err))
		return done
	}
	c.compared.Store(&nodes)
	client := c.replicating.Client()
	defer client.(io.Closer).Close()
	done := client.Do(ctx, op)
	if done.Type == history.OK {
		c.system.mu.Lock()
		defer c.system.mu.Unlock()
		maps.Copy(c.system.sql.skipped, skipped)
	}
	return done
}

const (
	barrierKey = "barrier"
	// barrierTimeout is how long a replica may take to show a new row. The comparison needs the rest of its timeout.
	barrierTimeout = 4 * time.Second
)

// replicasOf commits a row at a primary, and divides the nodes into those at which it arrives and the others.
func (c *sqlConnection) replicasOf(ctx context.Context, primary string) (nodes []cluster.Node, others map[string]bool,
	err error) {
	s, barrier := c.system, history.Int(c.barrier.Add(1))
	writer := s.target(primary)
	if err := s.protocol.within(ctx, writer, c.namespace, &writer.budget, func(at session) error {
		if st, err := at.status(ctx); err != nil || !st.primary {
			return cmp.Or(err, errReplica)
		}
		if has, err := at.exists(ctx); !has {
			return cmp.Or(err, errNoData)
		}
		_, err := at.do(ctx, load{}, workload.Op{F: history.Write, Key: barrierKey, Value: barrier})
		return err
	}); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, barrierTimeout)
	defer cancel()
	failures := make([]error, len(s.targets))
	var waiting sync.WaitGroup
	for i, t := range s.targets {
		if t.node == primary {
			continue
		}
		waiting.Go(func() {
			failures[i] = s.protocol.with(ctx, t, c.namespace, func(at session) error {
				at.(*sqlSession).reader = true
				return nemesis.Eventually(ctx, retryPause, func() error {
					if found, err := at.do(ctx, load{}, workload.Op{F: history.Read, Key: barrierKey}); found != barrier {
						return cmp.Or(err, errors.New("it is behind"))
					}
					return nil
				})
			})
		})
	}
	waiting.Wait()
	others = map[string]bool{}
	for i, t := range s.targets {
		if failures[i] == nil {
			nodes = append(nodes, t.asNode())
		} else {
			others[t.node] = true
		}
	}
	return nodes, others, nil
}
