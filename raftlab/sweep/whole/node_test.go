package whole

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/server"
)

// A node is a machine with its disk and, while it is alive, its process.
type node struct {
	world    *world
	id       raft.NodeID
	disk     *disk
	messages *bus.Unreliable
	stats    func() bus.Stats  // of the latest process
	peers    func() []bus.Peer // likewise
	stalled  atomic.Int64      // when the disk stall ends, relative to the start of the run
	crash    func()            // nil while it is dead
	lives    int               // how many processes have been started
	joins    bool              // it starts without a list of members
	// handOver transfers leadership, as the daemon does before it stops.
	handOver func()
}

// Addresses implements bus.Resolver.
func (w *world) Addresses(id raft.NodeID) []string {
	if place, known := w.places.Load(id); known {
		return []string{place.(string)}
	}
	return nil
}

func clientURL(scheme string, id raft.NodeID) string { return scheme + "://" + string(id) + ":4100" }

// urlsOf returns the client URLs of the nodes.
func urlsOf(scheme string, ids []raft.NodeID) map[string]string {
	urls := map[string]string{}
	for _, id := range ids {
		urls[string(id)] = clientURL(scheme, id)
	}
	return urls
}

// start starts a process that is assembled like the daemon.
func (n *node) start() {
	w := n.world
	if n.lives++; n.lives == 1 || w.moves {
		w.places.Store(n.id, fmt.Sprintf("%s:%d", n.id, 4200+n.lives))
	}
	ctx, stop := context.WithCancel(context.Background())
	metrics := server.NewMetrics()
	loop := server.NewLoop(metrics)
	n.messages = &bus.Unreliable{}
	w.breaks(n, w.messages)
	messages := bus.NewGRPC(bus.Options{ID: n.id, Handler: n.messages.Handler(loop.Receive), Resolver: w,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return w.net.Dial(string(n.id))(ctx, "tcp", address)
		},
		FirstID: w.random.Uint64() >> 1, MaxPendingBytes: w.bounds.pendingBytes})
	n.stats, n.peers = messages.Stats, messages.Peers
	options := server.Options{
		ID: n.id, Loop: loop, Metrics: metrics, ClientURL: func(id raft.NodeID) string {
			return clientURL("http", id)
		}, BusStats: messages.Stats,
		MaxClientBytes: w.bounds.clientBytes, MaxRequests: w.bounds.requests, MaxConnections: w.bounds.connections,
		RequestTimeout: w.requestTimeout,
	}
	if w.security != nil {
		if err := w.security.guard(&options); err != nil {
			w.fail("%s has no access file: %v", n.id, err)
		}
	}
	api := server.New(options)
	// If the node fails to start, there is nothing to stop, and the run continues so that it can report the reason.
	n.handOver, n.crash = func() {}, func() { n.crash = nil }
	kept, state, err := n.disk.begin()
	if err != nil {
		w.fail("the disk of %s does not open: %v", n.id, err)
		stop()
		return
	}
	config := replica.Config{
		ID: n.id, Voters: w.ids, Store: metrics.Store(writing{kept, n}), State: state,
		Bus: loop.Bus(n.messages.Bus(messages)), Seed: w.random.Uint64(), Tick: server.DefaultTick, Raft: w.raft,
		Snapshots: w.snapshots, Actions: w.acts,
	}
	if n.joins {
		config.Voters = nil
	}
	r, err := replica.New(config)
	if err != nil {
		w.fail("%s does not start: %v", n.id, err)
		stop()
		return
	}
	ticks, stopTicks := server.Every(server.DefaultTick)
	ended := make(chan error, 3)
	clients, others := n.listen(":4100"), n.listen(w.Addresses(n.id)[0])
	go func() { ended <- api.Serve(clients) }()
	go func() { ended <- messages.Serve(others) }()
	go func() {
		defer func() {
			if p := recover(); p != nil {
				ended <- fmt.Errorf("panic: %v", p)
			}
		}()
		ended <- loop.Run(ctx, r, ticks)
	}()
	n.handOver = func() {
		patience, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		_ = api.HandOver(patience) // on error, the node remains the leader
	}
	n.crash = func() {
		n.crash = nil
		stop()
		gone, now := context.WithCancel(context.Background())
		now()
		_ = api.Shutdown(gone) // breaks all connections
		_ = messages.Close()
		stopTicks()
		for range cap(ended) {
			if err := <-ended; err != nil {
				w.fail("%s stopped unexpectedly: %v", n.id, err)
			}
		}
		if err := n.disk.crash(); err != nil {
			w.fail("the disk of %s does not close: %v", n.id, err)
		}
	}
}

func (n *node) listen(address string) net.Listener {
	l, err := n.world.net.Listen(string(n.id), address)
	if err != nil {
		panic(err) // the previous process has released the address
	}
	return l
}

// cut partitions or heals the links between a host and others, in both directions.
func (w *world) cut(cut bool, host string, others ...string) {
	for _, other := range others {
		w.net.Cut(cut, cluster.Link{From: host, To: other}, cluster.Link{From: other, To: host})
	}
}

// leader returns the node that claims leadership in the highest term, or "" if there is none.
func (w *world) leader() (id raft.NodeID) {
	var term uint64
	for _, n := range w.nodes {
		if n.crash == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		s, err := w.clients[0].Status(ctx, string(n.id))
		cancel()
		if err == nil && s.Role == "leader" && s.Term > term {
			id, term = n.id, s.Term
		}
	}
	return id
}
