package whole

import (
	"context"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/memory"
	"coup/history"
	"coup/raftlab/tracecheck"
	"coup/raftnode/bus"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
	"coup/workload"
)

// bounds are a node's resource limits. Zero selects the daemon's default.
type bounds struct {
	clientBytes           int64
	requests, connections int
	pendingBytes          int // on the bus, to and from one peer
}

// settlesWithin is how long a cluster may take to recover fully from a fault.
const settlesWithin = 4 * time.Second

// Catches resources that are reserved and never released, backoffs that grow without bound, and a process that does not
// notice how long it stalled. The run exhausts the limits many times and stalls disks. Between two faults, nothing may
// fail.
func TestBounds(t *testing.T) {
	t.Parallel()
	answered := 0
	seeds, first := number(t, "COUP_WHOLE_SEEDS", 12), number(t, "COUP_WHOLE_FIRST", 0)
	for seed := first; seed < first+seeds; seed++ {
		var w *world
		synctest.Test(t, func(*testing.T) { w = playWithBounds(seed) })
		answered += requireSound(t, seed, w)
	}
	require.Greater(t, answered, int(seeds)*100)
}

// writing is a store with slow writes, during which requests and messages pile up.
type writing struct {
	store.Store
	node *node
}

// Save implements store.Store.
func (d writing) Save(hs *raft.HardState, entries []raft.Entry) error {
	w := d.node.world
	if w.slowestWrite > 0 {
		time.Sleep(max(rand.N(w.slowestWrite), time.Duration(d.node.stalled.Load())-time.Since(w.begun)))
	}
	return d.Store.Save(hs, entries)
}

// playWithBounds executes the run for a seed. It must be called in a synctest bubble.
func playWithBounds(seed uint64) *world {
	random := rand.New(rand.NewPCG(seed, 0x626f756e6473))
	w := &world{
		random: random, net: memory.NewNetwork(seed), begun: time.Now(), actions: tracecheck.New(),
		bounds: bounds{clientBytes: pick[int64](random, 0, 128<<10), requests: pick(random, 0, 6),
			connections: pick(random, 0, 30)},
		raft:           raft.Config{HeartbeatTicks: 2, LeaseDrift: pick(random, 0, 5, 5)},
		snapshots:      replica.Snapshots{Every: pick[uint64](random, 100, 5000), Keep: 10},
		slowestWrite:   pick(random, time.Millisecond, 20*time.Millisecond),
		requestTimeout: pick(random, 500*time.Millisecond, 2*time.Second),
		pause:          200 * time.Millisecond, valueBytes: pick(random, 8, 5000),
	}
	if random.IntN(2) == 0 { // still many times the traffic to and from one peer
		w.bounds.pendingBytes = 32 << 10
		w.raft.MaxMessageBytes, w.raft.MaxInFlightBytes, w.snapshots.ChunkBytes = 4<<10, 16<<10, 4<<10
	}
	urls, scheme := map[string]string{}, pick(random, "http", "grpc")
	for _, id := range []raft.NodeID{"n1", "n2", "n3"} {
		w.ids, urls[string(id)] = append(w.ids, id), clientURL(scheme, id)
	}
	for _, id := range w.ids {
		n := &node{world: w, id: id, disk: &disk{memory: store.NewMemory()}}
		w.nodes = append(w.nodes, n)
		n.start()
	}
	dial := w.net.Dial("clients")
	connect := func(dial dialer) *client.Client {
		// The client's timeout exceeds the total for all nodes that it may try, so it receives their timeout errors.
		c, err := client.New(urls, client.Options{Timeout: (client.DefaultRedirects+1)*w.requestTimeout + time.Second,
			Dial: dial})
		if err != nil {
			panic(err) // the URLs are valid
		}
		return c
	}
	w.connect = func() *client.Client { return connect(dial) }
	var asking sync.WaitGroup
	for i := range 3 {
		c := w.connect()
		w.clients = append(w.clients, c)
		for j := range 2 * min(i, 1) { // two processes share a client, and its stream
			asking.Go(func() { w.insist(c, rand.New(rand.NewPCG(seed, 2+uint64(2*i+j)))) })
		}
	}
	asking.Go(func() { w.knock(dial, connect, rand.New(rand.NewPCG(seed, 100))) })
	for range 4 {
		time.Sleep(w.drawn(3 * time.Second))
		w.strain()
		most := w.mayReset()
		w.recovers()
		w.rests(most)
	}
	w.over.Store(true)
	asking.Wait()
	for _, c := range w.clients {
		c.Close()
	}
	w.givesBack()
	for _, n := range w.nodes {
		n.crash()
	}
	time.Sleep(time.Minute) // let connections finish closing; the fake clock stops when this goroutine exits
	return w
}

func (w *world) drawn(most time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(most)))
}

// insist sends requests until the run is over. The client is never partitioned, so every request must end with its
// outcome or with a timeout from the node.
func (w *world) insist(c *client.Client, random *rand.Rand) {
	for process := w.newProcess(); !w.over.Load(); {
		time.Sleep(time.Duration(random.Int64N(int64(w.pause))))
		op := workload.Op{Process: process, F: history.Read, Key: pick(random, "a", "b"),
			Node: string(pick(random, w.ids...))}
		switch random.IntN(5) {
		case 0, 1:
			op.F, op.Value = history.Write, history.Int(w.values.Add(1))
		case 2, 3:
			op.Lease = true
		case 4:
			op.FollowerRead = true
		}
		done := w.perform(c, op)
		if strings.Contains(done.Error, context.DeadlineExceeded.Error()) {
			w.fail("%s, or whoever it named, does not even say that the time of a request is over: %s", op.Node, done.Error)
		}
		if done.Type == history.Info {
			process = w.newProcess()
		}
	}
}

// dialer connects to an address.
type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// knock repeatedly connects to nodes and disconnects, either without sending anything, like a port probe, or in the
// middle of a request.
func (w *world) knock(dial dialer, connect func(dialer) *client.Client, random *rand.Rand) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for !w.over.Load() {
		time.Sleep(time.Duration(random.Int64N(int64(300 * time.Millisecond))))
		if random.IntN(4) == 0 {
			node, lasts := string(pick(random, w.ids...)), time.Duration(random.Int64N(int64(100*time.Millisecond)))
			c := connect(func(ctx context.Context, network, address string) (net.Conn, error) {
				made, err := dial(ctx, network, address)
				if err == nil {
					time.AfterFunc(lasts, func() { made.Close() })
				}
				return made, err
			})
			asking.Go(func() {
				_, _ = c.Write(context.Background(), node, "hasty", "x")
				c.Close()
			})
			continue
		}
		if c, err := dial(context.Background(), "tcp", string(pick(random, w.ids...))+":4100"); err == nil {
			time.Sleep(time.Duration(random.Int64N(int64(10 * time.Millisecond))))
			c.Close()
		}
	}
}

// strain injects a temporary fault, usually into the leader and occasionally for a long time.
func (w *world) strain() {
	victim := pick(w.random, w.nodes...)
	for leader := w.leader(); victim.id != leader && w.random.IntN(4) > 0; {
		victim = pick(w.random, w.nodes...)
	}
	lasts := time.Second + w.drawn(4*time.Second)
	var bulk sync.WaitGroup
	defer bulk.Wait()
	all := []string{"n1", "n2", "n3"}
	switch w.random.IntN(5) {
	case 0:
		victim.crash()
	case 1:
		w.cut(true, string(victim.id), all...)
		if w.random.IntN(2) == 0 {
			lasts += time.Minute
		}
	case 2: // a process that waits for its disk does nothing else
		victim.stalled.Store(int64(time.Since(w.begun) + lasts))
		w.pile(victim, &bulk)
	default: // in addition, messages sent in the meantime may arrive even later
		victim.stalled.Store(int64(time.Since(w.begun) + lasts))
		w.pile(victim, &bulk)
		w.cut(true, string(victim.id), all...)
		lasts += time.Second
	}
	time.Sleep(lasts)
	w.cut(false, string(victim.id), all...)
	if victim.crash == nil {
		victim.start()
	}
}

// pile sends a node more requests than it can process in one iteration of its loop.
func (w *world) pile(n *node, asking *sync.WaitGroup) {
	if w.bounds.pendingBytes > 0 {
		return // the bus could not carry that much
	}
	for range 6 {
		asking.Go(func() {
			_, _ = w.clients[0].Write(context.Background(), string(n.id), "bulk", strings.Repeat("x", 250<<10))
		})
	}
}

// recovers checks that every node responds again after the faults are healed, even to a new client.
func (w *world) recovers() {
	c := w.connect()
	defer c.Close()
	until := time.Now().Add(servesWithin)
	for _, id := range w.ids {
		for w.do(c, workload.Op{Process: w.newProcess(), F: history.Read, Key: "a",
			Node: string(id), FollowerRead: true}) != history.OK {
			if time.Now().After(until) {
				w.fail("%s answers nothing within %v although all is well", id, servesWithin)
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// mayReset returns, for each node, the most stream resets that it may have counted once the cluster has settled. Call
// it just after healing: streams that are silent at that moment may be reset, but streams opened later may not.
func (w *world) mayReset() (most []uint64) {
	for _, n := range w.nodes {
		resets := n.stats().Resets
		for _, p := range n.peers() {
			if p.Connected && time.Since(p.Heard) > time.Second/2 {
				resets++
			}
		}
		most = append(most, resets)
	}
	return most
}

// rests checks a fault-free period: no node times out waiting for another, and leadership changes only by admin
// command.
func (w *world) rests(most []uint64) {
	time.Sleep(settlesWithin)
	leader, before := w.leader(), w.gaveUp()
	for i, now := range before {
		if now.Resets > most[i] {
			w.fail("%s gives up a stream that it opened when all was well: %d at most were silent, and it has given up %d",
				w.ids[i], most[i], now.Resets)
		}
	}
	time.Sleep(3*time.Second + w.drawn(5*time.Second))
	if now := w.leader(); now != leader {
		w.fail("%q leads in place of %q although all is well", now, leader)
	}
	for i, after := range w.gaveUp() {
		if after.TimedOut > before[i].TimedOut || after.Resets > before[i].Resets {
			w.fail("%s hears no answer of a peer although all is well: %+v", w.ids[i], after)
		}
	}
	w.tells()
	to := pick(w.random, w.ids...)
	if to == leader || leader == "" {
		return
	}
	if now, err := w.clients[0].Transfer(context.Background(), string(leader), string(to)); err != nil ||
		now.Leader != to {
		w.fail("%s was to hand leadership to %s, and %q leads: %v", leader, to, now.Leader, err)
	}
}

func (w *world) gaveUp() (stats []bus.Stats) {
	for _, n := range w.nodes {
		stats = append(stats, n.stats())
	}
	return stats
}
