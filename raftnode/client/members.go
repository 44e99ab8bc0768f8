package client

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"

	"coup/raftnode/raft"
)

const (
	// learnSoon is the delay between a DB's first response and its first membership query, so that short-lived programs
	// never send one.
	learnSoon = time.Second
	// learnEvery is how often an idle DB refreshes its list of members.
	learnEvery = 10 * time.Second
	// learnPause is the least time between two refreshes. Within that limit, every response is followed by a refresh, so
	// that a DB in use keeps up with an operator who replaces one node after another.
	learnPause = 250 * time.Millisecond
)

// members tracks the cluster members that a DB has discovered, in addition to its initial nodes.
type members struct {
	begin  sync.Once
	used   chan struct{} // holds a value if a response has arrived since the last refresh began
	end    context.CancelFunc
	asking sync.WaitGroup

	mu    sync.Mutex
	over  bool
	names []string // the client's names for the discovered members
}

// all returns the DB's initial nodes, followed by the discovered members.
func (d *DB) all() []string {
	d.members.mu.Lock()
	defer d.members.mu.Unlock()
	return slices.Concat(d.nodes, d.members.names)
}

// learn is called after each response, and schedules a refresh of the members. It does nothing if clients and nodes
// reach the nodes at different addresses.
func (d *DB) learn() {
	m := &d.members
	if !d.client.options.FollowURLs {
		return
	}
	m.begin.Do(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.used = make(chan struct{}, 1)
		if m.over {
			return
		}
		ctx, end := context.WithCancel(context.Background())
		m.end = end
		m.asking.Go(func() { d.keepLearning(ctx) })
	})
	select {
	case m.used <- struct{}{}:
	default:
	}
}

func (d *DB) keepLearning(ctx context.Context) {
	for pause := learnSoon; ; pause = learnPause {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(learnEvery):
		case <-d.members.used:
		case <-ctx.Done():
			return
		}
		for _, node := range d.inTurn() {
			if d.queryMembers(ctx, node) {
				break
			}
		}
	}
}

// queryMembers asks one node for the members, and reports whether the node follows a leader. A follower or a removed
// node may be out of date, so its list only adds to the known members. The leader's list replaces them.
func (d *DB) queryMembers(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, learnSoon)
	defer cancel()
	is, err := d.client.Configuration(ctx, node)
	if err != nil || len(is.ClientURLs) == 0 {
		return false
	}
	base, _ := d.client.at(node)
	d.members.mu.Lock()
	defer d.members.mu.Unlock()
	var names []string
	if is.Leader != is.Node {
		names = slices.Clone(d.members.names)
	}
	for _, id := range slices.Sorted(maps.Keys(is.ClientURLs)) {
		if !slices.Contains(names, string(id)) && d.reach(id, is.ClientURLs[id], base) {
			names = append(names, string(id))
		}
	}
	d.members.names = names
	return is.Leader != ""
}

// reach registers a member with the client, using the same scheme as like. It reports whether the member is an
// additional node to try, as opposed to one of the initial nodes.
func (d *DB) reach(id raft.NodeID, at string, like *url.URL) bool {
	u, err := url.Parse(at)
	if err != nil || slices.Contains(d.nodes, string(id)) {
		return false
	}
	for _, told := range d.nodes {
		if known, ok := d.client.at(told); ok && known.Host == u.Host {
			return false
		}
	}
	return d.client.learn(string(id), like.Scheme+"://"+u.Host, true) == nil
}

func (m *members) close() {
	m.mu.Lock()
	m.over = true
	end := m.end
	m.mu.Unlock()
	if end != nil {
		end()
	}
	m.asking.Wait()
}
