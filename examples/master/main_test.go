package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/bus"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/server"
	"coup/raftnode/store"
)

// A node is one member of a cluster that runs in this process.
type node struct {
	id   raft.NodeID
	url  *url.URL
	loop *server.Loop
	kill func()
}

// places maps each node to the address of its bus.
type places map[raft.NodeID]string

func (p places) Addresses(id raft.NodeID) []string { return []string{p[id]} }

// startCluster starts a cluster of three nodes.
func startCluster(t *testing.T) (nodes []*node) {
	names, where := []raft.NodeID{"n1", "n2", "n3"}, places{}
	var buses []net.Listener
	for _, id := range names {
		l, err := bus.Listen(t.Context(), "127.0.0.1:0")
		require.NoError(t, err)
		buses, where[id] = append(buses, l), l.Addr().String()
	}
	for i, id := range names {
		metrics := server.NewMetrics()
		loop := server.NewLoop(metrics)
		peers := bus.NewGRPC(bus.Options{ID: id, Handler: loop.Receive, Resolver: where})
		r, err := replica.New(replica.Config{ID: id, Voters: names, Store: store.NewMemory(),
			Bus: loop.Bus(peers), Seed: uint64(i)})
		require.NoError(t, err)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(context.Background())
		ticks, stop := server.Every(server.DefaultTick)
		api := server.New(server.Options{ID: id, Loop: loop, Metrics: metrics})
		var running sync.WaitGroup
		running.Go(func() { loop.Run(ctx, r, ticks) })
		running.Go(func() { api.Serve(l) })
		running.Go(func() { peers.Serve(buses[i]) })
		kill := sync.OnceFunc(func() {
			cancel()
			peers.Close()
			ended, done := context.WithTimeout(context.Background(), time.Millisecond)
			defer done()
			api.Shutdown(ended)
			running.Wait()
			stop()
		})
		t.Cleanup(kill)
		nodes = append(nodes, &node{id, &url.URL{Scheme: "http", Host: l.Addr().String()}, loop, kill})
	}
	return nodes
}

// killLeader kills the current leader.
func killLeader(t *testing.T, nodes []*node) {
	require.Eventually(t, func() bool {
		for _, n := range nodes {
			if s, err := n.loop.Status(t.Context()); err == nil && s.Role == raft.Leader {
				n.kill()
				return true
			}
		}
		return false
	}, time.Minute, 10*time.Millisecond, "no node leads")
}

// A turn records that an instance became master or, if token is 0, that it stopped being master.
type turn struct {
	who   int
	token uint64
}

// Catches two masters at once, no master after one was lost, and a successor whose token is not higher, including when
// the cluster loses its leader at the same time.
func TestOneMasterFollowsTheOther(t *testing.T) {
	nodes := startCluster(t)
	turns := make(chan turn, 100)
	var cut [3]atomic.Bool
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
	for i := range cut {
		ways := make(map[string]string)
		for _, n := range nodes {
			forward := httputil.NewSingleHostReverseProxy(n.url)
			forward.ErrorLog = log.New(io.Discard, "", 0)
			way := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if cut[i].Load() {
					panic(http.ErrAbortHandler)
				}
				forward.ServeHTTP(w, r)
			}))
			t.Cleanup(way.Close)
			ways[string(n.id)] = way.URL
		}
		c, err := client.New(ways, client.Options{})
		require.NoError(t, err)
		t.Cleanup(c.Close)
		one := &candidate{client: c, list: "masters", name: fmt.Sprint(i), ttl: 4 * time.Second,
			notify: func(token uint64) { turns <- turn{i, token} }}
		running.Go(func() { one.run(ctx) })
	}
	// However busy the machine is, an instance becomes master only after its predecessor has stopped, and tokens
	// increase.
	var master turn
	var last uint64
	follow := func(until func() bool, within time.Duration) bool {
		enough := time.After(within)
		for !until() {
			select {
			case <-enough:
				return false
			case now := <-turns:
				switch {
				case now.token != 0:
					require.Zero(t, master.token, "%d is master, and so is %d", master.who, now.who)
					require.Greater(t, now.token, last)
					master, last = now, now.token
				case now.who == master.who:
					master = turn{}
				}
			}
		}
		return true
	}
	require.True(t, follow(func() bool { return master.token != 0 }, time.Minute), "nobody is master")
	lost := master
	cut[lost.who].Store(true)
	killLeader(t, nodes)
	require.True(t, follow(func() bool { return master.token > lost.token }, time.Minute), "nobody follows")
	require.NotEqual(t, lost.who, master.who)
	follow(func() bool { return false }, time.Second)
}
