package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster/memory"
	"coup/history"
	"coup/raftlab/tracecheck"
	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
	"coup/systems/raftnode"
	"coup/workload"
)

// Liveness deadlines.
const (
	succeedsWithin = 5 * time.Second  // for a new leader, if the old one is gone but a majority is not
	servesWithin   = 15 * time.Second // for a response, after all faults are healed
)

// world is one run.
type world struct {
	random *rand.Rand // for the nemesis
	stops  *rand.Rand // chooses which crashes are graceful shutdowns
	net    *memory.Network
	ids    []raft.NodeID
	nodes  []*node // the voters
	guest  *node

	bounds         bounds
	raft           raft.Config
	snapshots      replica.Snapshots
	requestTimeout time.Duration
	urls           map[string]string // of the nodes' APIs
	security       *security         // nil if nodes require no authentication
	clients        []*client.Client  // the first is the nemesis's
	pause          time.Duration     // longest pause between two requests of a client
	valueBytes     int
	bulkBytes      int                   // size of every eighth value; 0 for no large values
	slowestWrite   time.Duration         // longest disk write; 0 for instant writes
	connect        func() *client.Client // returns a new client
	messages       bus.Faults
	idle, over     atomic.Bool
	values         atomic.Int64
	acknowledged   atomic.Uint64          // the index of the latest acknowledged write
	moves          bool                   // nodes come back at another address
	places         sync.Map               // the addresses of the nodes' buses, by ID
	holder         atomic.Pointer[string] // holder of the lock; nil if it is free
	calm           chan struct{}          // held by the operator or nemesis while it may depose a leader
	load           *load

	begun   time.Time
	mu      sync.Mutex
	events  []history.Event
	actions *tracecheck.Checker // receives the nodes' actions
	latest  raft.NodeID         // the node that most recently became leader
	process int                 // the latest process number
	failure string
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func (w *world) fail(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failure == "" {
		w.failure = fmt.Sprintf("after %v: ", time.Since(w.begun)) + fmt.Sprintf(format, args...)
	}
}

// breaks sets the faults that affect a node's messages. The zero value clears them.
func (w *world) breaks(n *node, f bus.Faults) {
	if err := n.messages.Break(f); err != nil {
		w.fail("%v", err)
	}
}

// acts passes a node's action to the checker at once, which is cheaper than storing it until the run is over.
func (w *world) acts(a actionlog.Action) {
	w.mu.Lock()
	defer w.mu.Unlock()
	a.Time = time.Since(w.begun)
	if a.Kind == actionlog.Role && a.Role == raft.Leader.String() {
		w.latest = a.Node
	}
	w.actions.Take(a)
}

// play executes the run for a seed. It must be called in a synctest bubble.
func play(seed uint64) *world {
	random := rand.New(rand.NewPCG(seed, 0x77686f6c65))
	w := &world{
		random: random, stops: rand.New(rand.NewPCG(seed, 0x73746f70)), net: memory.NewNetwork(seed),
		begun:  time.Now(),
		bounds: bounds{clientBytes: pick[int64](random, 0, 128<<10)}, raft: raft.Config{HeartbeatTicks: 2},
		requestTimeout: pick(random, 500*time.Millisecond, 2*time.Second),
		pause:          pick(random, 50*time.Millisecond, 200*time.Millisecond), valueBytes: pick(random, 8, 5000),
		calm: make(chan struct{}, 1), actions: tracecheck.New(),
	}
	more := rand.New(rand.NewPCG(seed, 0x6d6f7265))
	chunkBytes := pick(more, 1<<10, 32<<10)
	w.snapshots = replica.Snapshots{Every: 100, Keep: 10, ChunkBytes: chunkBytes, RestoreBytes: chunkBytes}
	onFiles := more.IntN(3) == 0
	rare := rand.New(rand.NewPCG(seed, 0x72617265))
	w.moves = rare.IntN(2) == 0
	asks := 7 // number of clients
	if rare.IntN(8) == 0 {
		asks += 2 // these contend for a lock
	}
	if bulk := rand.New(rand.NewPCG(seed, 0x62756c94)); bulk.IntN(6) == 0 {
		w.bulkBytes, w.snapshots.ChunkBytes = pick(bulk, 100_000, mostBytes), 0
		w.net.Rate.Store(pick[int64](bulk, 2<<20, 20<<20))
		w.bounds.clientBytes = 0
	}
	w.messages = pick(more, bus.Faults{}, bus.Faults{Lost: 0.01, Late: 0.05, Twice: 0.05,
		Longest: time.Second, Seed: seed})
	scheme := pick(random, "http", "grpc")
	if secured := rand.New(rand.NewPCG(seed, 0x736563)); secured.IntN(4) == 0 {
		if err := w.secure(); err != nil {
			w.fail("%v", err)
			return w
		}
		defer os.RemoveAll(w.security.folder)
		asks, scheme = asks+1, scheme+"s"
	}
	for i := range 3 {
		w.ids = append(w.ids, raft.NodeID(fmt.Sprint("n", i+1)))
	}
	w.urls = urlsOf(scheme, append(slices.Clone(w.ids), guest))
	for _, id := range append(slices.Clone(w.ids), guest) {
		n := &node{world: w, id: id, disk: &disk{memory: store.NewMemory(), random: more}, joins: id == guest}
		if onFiles {
			n.disk.memory, n.disk.files = nil, memory.NewDisk()
		}
		n.start()
		if id == guest {
			w.guest = n
		} else {
			w.nodes = append(w.nodes, n)
		}
	}
	var asking, loading sync.WaitGroup
	well := make(chan struct{})
	for i := range asks {
		host, token := "clients", operator
		switch {
		case w.security != nil && i == asks-1:
			token = visitor
		case i == 6:
			token = diarist
		case i > 6:
			host = fmt.Sprint("holder", i)
		}
		c, err := w.newClient(host, token)
		if err != nil {
			w.fail("%v", err)
			return w
		}
		w.clients = append(w.clients, c)
		if token == visitor {
			asking.Go(func() { w.visit(c, rand.New(rand.NewPCG(seed, 2+uint64(i)))) })
			continue
		}
		switch i {
		case 0:
		case 4:
			asking.Go(func() { w.order(c, rand.New(rand.NewPCG(seed, 2+uint64(i)))) })
		case 5:
			w.load = &load{world: w, kind: pick(more, raftnode.Workloads()...), sessions: more.IntN(2) == 0, client: c,
				seed: seed}
			loading.Go(func() { w.load.run(well) })
		case 6:
			asking.Go(func() { w.write(c, rand.New(rand.NewPCG(seed, 2+uint64(i)))) })
		case 7, 8:
			asking.Go(func() { w.contend(host, c, rand.New(rand.NewPCG(seed, 2+uint64(i)))) })
		default:
			asking.Go(func() { w.sendRequest(c, rand.New(rand.NewPCG(seed, 2+uint64(i)))) })
		}
	}
	for range 4 {
		w.strike()
	}
	w.over.Store(true)
	asking.Wait()
	for _, n := range append(w.nodes, w.guest) {
		w.breaks(n, bus.Faults{})
	}
	w.serves()
	w.carries()
	close(well)
	loading.Wait()
	for _, c := range w.clients {
		c.Close()
	}
	w.givesBack()
	for _, n := range append(w.nodes, w.guest) {
		n.crash()
	}
	time.Sleep(time.Minute) // let connections finish closing; the fake clock stops when this goroutine exits
	return w
}

// newClient returns a client on a host. Its timeout is longer than a node's, so it receives the node's timeout errors.
func (w *world) newClient(host, token string) (*client.Client, error) {
	o := client.Options{Timeout: w.requestTimeout + time.Second, Dial: w.net.Dial(host)}
	if w.security != nil {
		o.TLS, o.Token = w.security.clients, token
	}
	return client.New(w.urls, o)
}

// sendRequest sends reads and writes until the run is over.
func (w *world) sendRequest(c *client.Client, random *rand.Rand) {
	for process := w.newProcess(); !w.over.Load(); {
		time.Sleep(time.Duration(random.Int64N(int64(w.pause))))
		if w.idle.Load() {
			continue
		}
		op := workload.Op{Process: process, F: history.Read, Key: pick(random, "a", "b"),
			Node: string(pick(random, w.ids...))}
		if random.IntN(2) == 0 {
			op.F, op.Value = history.Write, history.Int(w.values.Add(1))
		}
		if w.do(c, op) == history.Info {
			process = w.newProcess()
		}
	}
}

// do executes an operation and records it in the history.
func (w *world) do(c *client.Client, op workload.Op) history.Type { return w.perform(c, op).Type }

// perform is like do, but returns the whole completion event.
func (w *world) perform(c *client.Client, op workload.Op) history.Event {
	w.note(op.Invocation(0))
	var result client.Result
	var err error
	value, writes := op.Value.(history.Int)
	switch {
	case writes:
		result, err = c.Write(context.Background(), op.Node, op.Key, fmt.Sprintf("%0*d", w.sizeOf(value), int64(value)))
	case op.Lease:
		result, err = c.LeaseRead(context.Background(), op.Node, op.Key)
	case op.FollowerRead:
		result, err = c.FollowerRead(context.Background(), op.Node, op.Key)
	default:
		result, err = c.Read(context.Background(), op.Node, op.Key)
	}
	done := raftnode.Complete(op, result, err)
	for known := w.acknowledged.Load(); done.Type == history.OK && result.Revision > known &&
		!w.acknowledged.CompareAndSwap(known, result.Revision); {
		known = w.acknowledged.Load()
	}
	w.note(done)
	return done
}

// sizeOf returns the size in bytes with which a value is written.
func (w *world) sizeOf(value history.Int) int {
	if w.bulkBytes > 0 && value%8 == 0 {
		return w.bulkBytes
	}
	return w.valueBytes
}

func (w *world) note(e history.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e.Index, e.Time = int64(len(w.events)), time.Since(w.begun)
	w.events = append(w.events, e)
}

func (w *world) newProcess() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.process++
	return w.process
}

// strike injects a temporary fault, occasionally after an idle period without requests.
func (w *world) strike() {
	time.Sleep(time.Duration(w.random.Int64N(int64(3 * time.Second))))
	if w.idle.Store(w.random.IntN(3) == 0); w.idle.Load() {
		time.Sleep(10 * time.Second)
	}
	w.calm <- struct{}{}
	old := w.leader()
	victim := pick(w.random, w.nodes...)
	for _, n := range w.nodes {
		if n.id == old && w.random.IntN(4) > 0 {
			victim = n
		}
	}
	all := []string{"n1", "n2", "n3"}
	switch w.random.IntN(3) {
	case 0:
		if w.stops.IntN(3) == 0 {
			victim.handOver()
		}
		victim.crash()
		w.succeeds(old, victim.id)
	case 1:
		w.cut(true, string(victim.id), all...)
		w.succeeds(old, victim.id)
	case 2: // every node is isolated
		for _, id := range all {
			w.cut(true, id, all...)
		}
	}
	<-w.calm
	time.Sleep(time.Duration(w.random.Int64N(int64(4 * time.Second))))
	for _, id := range all {
		w.cut(false, id, all...)
	}
	if victim.crash == nil {
		victim.start()
	}
	w.idle.Store(false)
}

// succeeds checks that another node becomes leader in time after the leader is gone. It sends no query first, because a
// query would wake a node that sleeps too long. If messages are delayed, the successor may already have lost its quorum
// again.
func (w *world) succeeds(old, gone raft.NodeID) {
	if old != gone {
		return
	}
	time.Sleep(succeedsWithin)
	w.mu.Lock()
	latest := w.latest
	w.mu.Unlock()
	if latest == "" || latest == old {
		w.fail("no other node leads within %v although only %s is gone", succeedsWithin, old)
	}
}

// serves checks that the cluster responds after the faults are healed, and reads every key.
func (w *world) serves() {
	for _, key := range []string{"a", "b"} {
		until := time.Now().Add(servesWithin)
		for {
			op := workload.Op{Process: w.newProcess(), F: history.Write, Key: key, Value: history.Int(w.values.Add(1)),
				Node: "n1"}
			read := op
			read.Process, read.F, read.Value = w.newProcess(), history.Read, nil
			if w.do(w.clients[1], op) == history.OK && w.do(w.clients[1], read) == history.OK {
				break
			}
			if time.Now().After(until) {
				w.fail("nothing is answered within %v although all is well", servesWithin)
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}
