package raftnode

import (
	"cmp"
	"context"
	"regexp"
	"strings"
	"sync"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/systems"
	"coup/workload"
)

// dialTimeout is the timeout for one attempt to connect to a node.
const dialTimeout = 400 * time.Millisecond

// connection implements systems.Connection. It is safe for concurrent use.
type connection struct {
	client   *client.Client
	settings systems.Settings
	ids      sync.Map // the IDs of nodes, by the names that they call themselves
}

// Connect implements systems.System. The HTTP and gRPC APIs share one port.
func (System) Connect(s systems.Settings, nodes func() []cluster.Node) (systems.Connection, error) {
	asked, err := client.New(nil, client.Options{Timeout: -1, DialTimeout: dialTimeout})
	if err != nil {
		return nil, err
	}
	c := &connection{client: asked, settings: s}
	for _, node := range nodes() {
		if err := c.learn(node); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// learn gives the client a node's address.
func (c *connection) learn(node cluster.Node) error {
	return c.client.Learn(node.ID, cmp.Or(c.settings.API, HTTP)+strings.TrimPrefix(node.ClientURL, HTTP))
}

func (c *connection) Client() workload.Client {
	if c.settings.Sessions && cmp.Or(c.settings.Workload, workload.Default) == workload.Default {
		return newSessions(c.client, c.settings)
	}
	return WorkloadClient(c.settings.Workload, realNodes{c.client})
}

// FloodClient implements systems.Flooder.
func (c *connection) FloodClient() workload.Client {
	return WorkloadClient(workload.Default, realNodes{c.client})
}

// Observe implements systems.Connection. It also registers the node's address, so that clients can reach a new node
// from then on.
func (c *connection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	failed := func(err error) record.Observation { return record.Observation{Node: node.ID, Error: err.Error()} }
	if err := c.learn(node); err != nil {
		return failed(err)
	}
	s, err := c.client.Status(ctx, node.ID)
	if err != nil {
		return failed(err)
	}
	id := c.translator(node, string(s.ID))
	o := record.Observation{
		Node: node.ID, Role: s.Role, Term: s.Term, Leader: id(s.Leader), Vote: id(s.Vote), Commit: s.Commit,
		Applied: s.Applied, State: record.NumericHash(s.StateHash),
		FirstIndex: s.First, LastIndex: s.LastIndex, LastTerm: s.LastTerm,
	}
	for _, led := range s.Reigns {
		o.Reigns = append(o.Reigns, record.Leadership(led))
	}
	return o
}

// coupID matches the names that coup gives to the nodes that it starts.
var coupID = regexp.MustCompile(`^n[0-9]+$`)

// translator learns the name that a node calls itself. It returns a function that turns the names in that node's status
// into IDs, or into "" for a node that has not responded yet.
func (c *connection) translator(node cluster.Node, name string) func(raft.NodeID) string {
	if node.Name == "" && coupID.MatchString(name) {
		return func(other raft.NodeID) string { return string(other) }
	}
	c.ids.Store(name, node.ID)
	c.client.Alias(name, node.ID)
	return func(other raft.NodeID) string {
		id, _ := c.ids.Load(string(other))
		known, _ := id.(string)
		return known
	}
}

func (c *connection) Close() { c.client.Close() }
