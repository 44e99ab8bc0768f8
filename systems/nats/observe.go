package nats

import (
	"context"
	"errors"
	"strings"

	"coup/checker/record"
	"coup/cluster"
)

// JetStream runs separate Raft groups: the meta group of all servers, in the system account, and one for the stream's
// replicas, in the clients' account.
const (
	meta        = "_meta_"
	metaAccount = "SYS"
	account     = "APP"
)

// server is a server's response to JSZ.
type server struct {
	Meta struct {
		Leader string `json:"leader"`
	} `json:"meta_cluster"`
	Accounts []struct {
		Streams []struct {
			Name    string `json:"name"`
			Cluster struct {
				Leader string `json:"leader"`
				Group  string `json:"raft_group"`
			} `json:"cluster"`
			State struct {
				Last uint64 `json:"last_seq"`
			} `json:"state"`
		} `json:"stream_detail"`
	} `json:"account_details"`
}

// group is a consistent snapshot of a server's state in one Raft group, from RAFTZ.
type group struct {
	ID    string `json:"id"` // the server's own ID
	State string `json:"state"`
	Term  uint64 `json:"term"`
	Vote  string `json:"voted_for"` // a server ID
	Lead  string `json:"leader"`    // a server ID
	Peers map[string]struct {
		Name string `json:"name"`
	} `json:"peers"` // the other servers, by ID
}

// Observe implements systems.Connection. It reports the stream's leader or, if the server does not know the stream, the
// meta leader. The first call that sees a leader creates the stream.
func (c *connection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	o := record.Observation{Node: node.ID, Role: "follower", Unsaved: true}
	if c.standalone {
		return c.observeStandalone(ctx, node)
	}
	var status server
	if err := c.monitor(ctx, node, "JSZ", object{"accounts": true, "streams": true}, &status); err != nil {
		return record.Observation{Node: node.ID, Error: err.Error()}
	}
	o.Leader = nodeOf(status.Meta.Leader)
	name := ""
	for _, account := range status.Accounts {
		for _, s := range account.Streams {
			if s.Name == stream {
				name, o.Leader, o.Commit, o.Applied = s.Cluster.Group, nodeOf(s.Cluster.Leader), s.State.Last, s.State.Last
			}
		}
	}
	if o.Leader == node.ID {
		o.Role = "leader"
	}
	if err := c.make(ctx, node, o.Leader); err != nil {
		o.Error = "the stream could not be created: " + err.Error()
		return o
	}
	g, err := c.group(ctx, node, account, name)
	switch {
	case errors.Is(err, errNoResponders): // servers before v2.11 do not support RAFTZ
	case err != nil:
		return record.Observation{Node: node.ID, Error: err.Error()}
	case g.Term > 0:
		// The leader must come from the same snapshot as the term.
		o.Role, o.Term = strings.ToLower(g.State), g.Term
		c.mu.Lock()
		o.Leader, o.Vote = c.names[g.Lead], c.names[g.Vote]
		c.mu.Unlock()
		if g.State == "CANDIDATE" && g.Vote != g.ID {
			o.Vote = "" // it has not voted in its new term yet, so this vote is from the previous one
		}
		o.Unsaved = o.Vote == "" // only a vote is always on disk before it is reported
	}
	return o
}

// observeStandalone reports a standalone server as its own leader, once its stream has been created.
func (c *connection) observeStandalone(ctx context.Context, node cluster.Node) record.Observation {
	if err := c.monitor(ctx, node, "JSZ", object{}, &server{}); err != nil {
		return record.Observation{Node: node.ID, Error: err.Error()}
	}
	if err := c.make(ctx, node, node.ID); err != nil {
		return record.Observation{Node: node.ID, Error: "the stream could not be created: " + err.Error()}
	}
	return record.Observation{Node: node.ID, Role: "leader", Leader: node.ID, Unsaved: true}
}

// group queries a server's state in a Raft group. It returns the zero group if there is none of that name.
func (c *connection) group(ctx context.Context, node cluster.Node, account, name string) (group, error) {
	var groups map[string]map[string]group
	if name == "" {
		return group{}, nil
	}
	err := c.monitor(ctx, node, "RAFTZ", object{"account": account, "group": name}, &groups)
	g := groups[account][name]
	c.mu.Lock()
	defer c.mu.Unlock()
	if g.ID != "" {
		c.names[g.ID] = node.ID
	}
	for id, peer := range g.Peers {
		if peer.Name != "" {
			c.names[id] = nodeOf(peer.Name)
		}
	}
	return g, err
}

// monitor sends a monitoring request to a server, over a cached connection.
func (c *connection) monitor(ctx context.Context, node cluster.Node, what string, question, answer any) (err error) {
	c.mu.Lock()
	l := c.links[node.ID]
	delete(c.links, node.ID)
	c.mu.Unlock()
	if l == nil {
		if l, err = reach(ctx, node, observer); err != nil {
			return err
		}
	}
	err = api(ctx, l, "$SYS.REQ.SERVER."+l.server+"."+what, question, &struct {
		Data any `json:"data"`
	}{answer})
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.broken || c.links[node.ID] != nil {
		_ = l.Close()
		return err
	}
	c.links[node.ID] = l
	return err
}
