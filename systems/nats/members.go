package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/systems"
)

var _ cluster.Administered = System{}

// serverName returns the name of a node's server. JetStream does not readmit a server under its old name for five
// minutes, so a node gets a new name each time that it joins with an empty disk.
func serverName(l cluster.Launch) string {
	if l.Wiped == 0 {
		return l.ID
	}
	return fmt.Sprintf("%s-%d", l.ID, l.Wiped)
}

// nodeOf returns the node ID for a server name.
func nodeOf(server string) string {
	node, _, _ := strings.Cut(server, "-")
	return node
}

// AddedFirst implements cluster.Administered. A server that knows its peers joins by itself.
func (System) AddedFirst() bool { return false }

// Farewell implements cluster.Administered. A removed server keeps running, but without JetStream.
func (System) Farewell() string { return "our server was removed from the cluster" }

// Administer implements cluster.Administered.
func (System) Administer(nodes []cluster.Node) cluster.Administrator {
	return administrator{&connection{nodes: func() []cluster.Node { return nodes }, links: map[string]*link{},
		names: map[string]string{}}}
}

// administrator lists and removes JetStream servers.
type administrator struct{ *connection }

// Close implements cluster.Administrator.
func (a administrator) Close() { a.connection.Close() }

// patience is the timeout for listing the members. A request for a stream without a leader gets no response.
const patience = 2 * time.Second

// Members implements cluster.Administrator. The members are the servers in JetStream's meta group.
func (a administrator) Members(ctx context.Context, node string, agreed bool) (names []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	n, err := systems.Find(a.nodes(), node)
	if err != nil {
		return nil, err
	}
	servers, err := a.group(ctx, n, metaAccount, meta)
	if err != nil {
		return nil, err
	}
	if servers.ID == "" || agreed && servers.Lead != servers.ID {
		return nil, fmt.Errorf("%s is not the metadata leader", node)
	}
	names = a.in(servers)
	if agreed {
		err = a.settled(ctx, n, names)
	}
	return names, err
}

var _ cluster.Reconfigurer = administrator{}

// Features implements cluster.Reconfigurer.
func (administrator) Features() cluster.MembershipFeatures {
	return cluster.MembershipFeatures{JoinsOnStart: true}
}

// List implements cluster.Reconfigurer. Only the leader knows all servers, so every node reports the leader's view. It
// fails while the stream is short of replicas, which keeps the next removal from taking the last one.
func (a administrator) List(ctx context.Context, node string) (listed cluster.Members, err error) {
	if listed.Voters, err = a.Members(ctx, node, true); err == nil {
		return listed, nil
	}
	if _, err := a.Members(ctx, node, false); err != nil {
		return listed, err
	}
	for _, n := range a.nodes() {
		if voters, failure := a.Members(ctx, n.ID, true); failure == nil {
			return cluster.Members{Voters: voters}, nil
		}
	}
	return cluster.Members{}, err
}

// AddLearner implements cluster.Reconfigurer. JetStream has no learners.
func (administrator) AddLearner(context.Context, string, cluster.Node) error {
	return &cluster.RefusedError{Err: errors.ErrUnsupported}
}

// Promote implements cluster.Reconfigurer. JetStream has no learners.
func (administrator) Promote(context.Context, string, string) error {
	return &cluster.RefusedError{Err: errors.ErrUnsupported}
}

// settled returns an error unless the stream has all of its replicas. Until it does, no other server may be removed,
// because that server might hold the last one.
func (a administrator) settled(ctx context.Context, n cluster.Node, servers []string) error {
	var info struct {
		Config struct {
			Replicas int `json:"num_replicas"`
		} `json:"config"`
		Cluster struct {
			Leader string `json:"leader"`
			Others []struct {
				Name    string `json:"name"`
				Current bool   `json:"current"`
			} `json:"replicas"`
		} `json:"cluster"`
	}
	l, err := reach(ctx, n, client)
	if err != nil {
		return err
	}
	defer l.Close()
	if err := api(ctx, l, "$JS.API.STREAM.INFO."+stream, object{}, &info); err != nil {
		return err
	}
	copies, current := []string{nodeOf(info.Cluster.Leader)}, 1
	for _, o := range info.Cluster.Others {
		if copies = append(copies, nodeOf(o.Name)); o.Current {
			current++
		}
	}
	for _, node := range copies {
		if !slices.Contains(servers, node) {
			return fmt.Errorf("%s was removed, but still holds a replica of the stream", node)
		}
	}
	if 2*current <= len(copies) {
		return fmt.Errorf("the stream has %d replicas, and %d of them are behind", len(copies), len(copies)-current)
	}
	if wanted := min(info.Config.Replicas, len(servers)); len(copies) != wanted {
		return fmt.Errorf("the stream has %d replicas, but should have %d", len(copies), wanted)
	}
	return nil
}

// in returns the nodes in a group, as the server that described it sees them.
func (a administrator) in(g group) (names []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	names = append(names, a.names[g.ID])
	for id := range g.Peers {
		names = append(names, a.names[id])
	}
	slices.Sort(names)
	return names
}

// Add implements cluster.Administrator. It always refuses, because a server joins by itself and the caller can only
// wait.
func (a administrator) Add(_ context.Context, _ string, newcomer cluster.Node) error {
	return &cluster.RefusedError{Err: fmt.Errorf("%s has not joined yet", newcomer.ID)}
}

// Remove implements cluster.Administrator.
func (a administrator) Remove(ctx context.Context, node, member string) error {
	n, err := systems.Find(a.nodes(), node)
	if err != nil {
		return &cluster.RefusedError{Err: err}
	}
	servers, err := a.group(ctx, n, metaAccount, meta)
	if err != nil {
		return &cluster.RefusedError{Err: err}
	}
	for id, peer := range servers.Peers {
		if nodeOf(peer.Name) != member {
			continue
		}
		l, err := reach(ctx, n, observer)
		if err != nil {
			return &cluster.RefusedError{Err: err}
		}
		defer l.Close()
		// Every server that believes that it leads handles the request. An error from one of them does not show that no
		// other applies it, now or when a delayed copy arrives, so the outcome is unknown.
		return api(ctx, l, "$JS.API.SERVER.REMOVE", object{"peer_id": id}, &struct{}{})
	}
	return &cluster.RefusedError{Err: fmt.Errorf("%s does not know %s as a server", node, member)}
}
