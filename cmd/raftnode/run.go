package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"coup/internal/version"
	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/fsm"
	"coup/raftnode/gossip"
	"coup/raftnode/membership"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/server"
	"coup/raftnode/store"
)

// graceful is how long client requests in flight may take to finish during shutdown.
const graceful = 2 * time.Second

// run runs a node until ctx is done, and returns nil after a clean shutdown. After an error the process must exit
// immediately: the node has sent nothing that depends on unsynced state, and must not send anything more.
func run(ctx context.Context, s settings) (err error) {
	defer heedHangUps(s.log)()
	var logAction func(actionlog.Action)
	if s.actionLog != "" {
		actions, problem := actionlog.OpenStream(s.actionLog)
		if problem != nil {
			return fmt.Errorf("--action-log: %w", problem)
		}
		logAction = actions.Tell
		defer func() { stopLog(actions, s, err) }()
	}
	if err := awaitOwnName(ctx, s); err != nil {
		return nil // ctx was canceled
	}
	clients, err := net.Listen("tcp", s.listenHTTP)
	if err != nil {
		return fmt.Errorf("API: %w", err)
	}
	defer clients.Close()
	if s.pprof != "" {
		profiling, err := net.Listen("tcp", s.pprof)
		if err != nil {
			return fmt.Errorf("profiler: %w", err)
		}
		server := profiles()
		go server.Serve(profiling)
		defer server.Close()
	}
	where := &places{started: s.peers, log: s.log}
	g, err := gossip.Start(gossipOptions(s, where.seeds))
	if err != nil {
		return err
	}

	disk, faults := failpointsOf(s)
	db, err := openStore(s, disk)
	if err != nil {
		return err
	}

	store.OnFatal(func() { os.Exit(exitDisk) })
	defer func() {
		// A full disk does not count as a disk failure, because the next start may find free space.
		if err != nil && db.Failure() != nil && !errors.Is(err, store.ErrClosed) && !errors.Is(err, syscall.ENOSPC) {
			err = fmt.Errorf("%w: %w", errDisk, err)
		}
	}()
	space := store.NewSpace(disk, s.data, s.diskReserve)
	started := make(map[raft.NodeID]gossip.Addresses)
	for id, p := range s.peers {
		started[id] = p.addresses()
	}
	directory := gossip.NewDirectory(started, g)
	others, err := newNeighbours(s, directory)
	if err != nil {
		return err
	}
	metrics := server.NewMetrics()
	loop := server.NewLoop(metrics)
	loop.OnQuiet(spread())
	messages := bus.NewGRPC(bus.Options{
		ID: s.id, Handler: faults.messages.Handler(whileThereIsRoom(space, loop.Receive)), Resolver: directory, Logger: s.log,
		FirstID: random(), TLS: s.tls,
	})
	toBe := membershipOptions(s, others)
	toBe.Foreign = messages.Foreign
	standing := membership.New(toBe)
	named := newHosts(s)
	backups := openBackups(s.data, s.log)
	api := server.New(server.Options{
		LastBackup: backups.last, BackedUp: backups.note, Certificates: s.certificates, MaxSessions: s.maxSessions,
		Named: named.knows,
		ID:    s.id, Loop: loop, Metrics: metrics, ClientURL: s.clientURL(directory.ClientURL), BusStats: messages.Stats,
		BusPeers: messages.Peers,
		Logger:   s.log, Version: version.Self(), PID: os.Getpid(), RequestTimeout: s.requestTimeout,
		SlowRequest: s.slowRequest,
		Standing:    standing.Standing, CheckAddress: checkPlace, ClientTLS: s.clientTLS, Secure: s.secure, Access: s.access,
		MaxConnections: mostConnections(), Disk: space.Usage, StoreBytes: db.Size, Faults: faults.handler,
	})
	failed := make(chan error, 3)
	serve := func(what string, f func(net.Listener) error, l net.Listener) {
		if err := f(l); err != nil {
			failed <- fmt.Errorf("%s: %w", what, err)
		}
	}
	go serve("API", api.Serve, clients)
	stop := func() error {
		patience, cancel := context.WithTimeout(context.Background(), graceful)
		defer cancel()
		return api.Shutdown(patience)
	}

	s.log.Info("node starts", "version", version.Self(), "http", s.listenHTTP, "bus", s.listenBus,
		"gossip", s.listenGossip, "data", s.data, "seed", s.seed, "pid", os.Getpid())
	s.warnOfOpenDoors()
	if s.self.ports != s.listens {
		s.log.Warn("this node's ports in --peers differ from its listen ports: forward them, or set --listen-bus, --listen-http and --listen-gossip",
			"reached", s.self, "bus", s.listens.bus, "http", s.listens.http, "gossip", s.listens.gossip)
	}
	switch err := standing.Begin(ctx, db); {
	case errors.Is(err, context.Canceled) && ctx.Err() != nil:
		s.log.Info("node stopped during startup")
		return errors.Join(stop(), messages.Close(), g.Close(), db.Close())
	case err != nil:
		return fmt.Errorf("%s: %w", s.data, err)
	}
	peers, err := bus.Listen(ctx, s.listenBus)
	if err != nil {
		return fmt.Errorf("bus: %w", err)
	}
	defer peers.Close()
	state, err := db.State()
	if err != nil {
		return err
	}
	config := replicaConfig(s)
	config.Store, config.State, config.Actions = metrics.Store(db), state, combineObservers(logAction, faults.observer)
	config.Bus = loop.Bus(faults.messages.Bus(messages))
	config.DiskLow = space.Low
	config.Members = func(c raft.Configuration) {
		messages.Join(c.Cluster)
		named.configure(c)
		for _, id := range directory.Configure(where.configure(c)) {
			messages.Drop(id)
		}
	}
	r, err := replica.New(config)
	if err != nil {
		return err
	}
	logDisagreements(s, r.Status().Configuration)

	ticks, stopTicks := faults.ticks()
	defer stopTicks()
	turning, stopLoop := context.WithCancel(context.Background())
	defer stopLoop()
	turned := make(chan struct{})
	go func() {
		defer close(turned)
		if err := loop.Run(turning, r, ticks); err != nil {
			failed <- err
		}
	}()
	go serve("bus", messages.Serve, peers)
	go standing.Watch(turning, loop)
	go standing.KeepLevel(turning, loop)
	go watchTrouble(turning, s, space)
	s.log.Info("node is participating in the cluster")
	notify("READY=1")

	select {
	case err := <-failed:
		s.log.Error("node is stopping immediately", "error", err)
		return err
	case <-ctx.Done():
	}
	s.log.Info("node stops")
	notify("STOPPING=1")
	if err := handOver(api); err != nil {
		s.log.Warn("leadership was not transferred", "error", err)
	}
	err = stop()
	stopLoop()
	<-turned
	select {
	case late := <-failed:
		return late
	default:
	}
	return errors.Join(err, messages.Close(), g.Close(), db.Close())
}

// handOver transfers leadership before this node stops. A transfer aborts by itself after an election timeout.
func handOver(api *server.Server) error {
	ctx, cancel := context.WithTimeout(context.Background(), graceful)
	defer cancel()
	return api.HandOver(ctx)
}

// openStore opens a node's data directory, which must belong to this node.
func openStore(s settings, disk vfs.FS) (store.Pebble, error) {
	if err := disk.MkdirAll(s.data, 0o700); err != nil { // Pebble would create it world-readable
		return nil, err
	}
	if err := checkRecovered(disk, s.data); err != nil {
		return nil, err
	}
	db, err := store.OpenPebble(s.data, disk, s.log, store.OutOfStep(string(s.id)))
	if err != nil {
		return nil, err
	}
	return db, claim(disk, s.data, s.id)
}

// awaitOwnName waits until this node's advertised host name resolves. A container's name may resolve only shortly after
// it starts.
func awaitOwnName(ctx context.Context, s settings) error {
	var told time.Time
	for {
		_, err := net.DefaultResolver.LookupHost(ctx, s.self.host)
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Since(told) > 5*time.Second {
			told = time.Now()
			s.log.Warn("waiting for this node's host name to resolve", "host", s.self.host, "error", err)
		}
		select {
		case <-time.After(250 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

// mostConnections returns the limit on client connections: the process's limit on open files, less a reserve for the
// store and the peers. It returns 0 if that limit is unknown.
func mostConnections() int {
	limit := int(min(mostFiles(), 1<<20))
	if limit < 1024 {
		return limit / 3
	}
	return min(limit-512, 16384)
}

// whileThereIsRoom drops messages with commands or snapshot data while the disk is nearly full. This is safe because
// the leader resends them, as it does after any message loss.
func whileThereIsRoom(space *store.Space, h bus.Handler) bus.Handler {
	return func(m raft.Message) {
		carries := len(m.Chunk.Data) > 0 || slices.ContainsFunc(m.Entries,
			func(e raft.Entry) bool { return e.Type == raft.EntryCommand })
		if !carries || !space.Spent() {
			h(m)
		}
	}
}

// mostBulk limits the bytes of entries that a peer may have to process before the next heartbeat reaches it. The last
// entry may exceed the limit.
const mostBulk = 1 << 20

// replicaConfig returns the replica configuration for the settings.
func replicaConfig(s settings) replica.Config {
	s.raft.MaxInFlightBytes = mostBulk
	return replica.Config{
		ID: s.id, Upstreams: s.upstreams, Seed: s.seed, Logger: s.log,
		Raft: s.raft, Tick: s.tick,
		Snapshots: s.snapshots, FirstLevel: fsm.FirstLevel, MaxSessions: s.maxSessions,
	}
}

func logDisagreements(s settings, c raft.Configuration) {
	if len(c.Voters) == 0 {
		return // the node has no configuration yet
	}
	for _, d := range s.disagreements(c) {
		s.log.Warn("stored state overrides the command line", "difference", d)
	}
}

// stopLog records why the node is stopping, and closes the action log. A write error is logged, but does not fail the
// node.
func stopLog(actions *actionlog.Stream, s settings, why error) {
	text := "received a stop signal"
	if why != nil {
		text = why.Error()
	}
	actions.Tell(actionlog.Action{Kind: actionlog.Stop, Node: s.id, Text: text})
	if err := actions.Close(); err != nil {
		s.log.Error("action log", "error", err)
	}
}

func membershipOptions(s settings, others membership.Peers) membership.Options {
	o := membership.Options{ID: s.id, Join: s.join, Peers: others, Logger: s.log, Disagreements: s.disagreements}
	if !s.bootstrap {
		return o
	}
	o.Addresses = make(map[raft.NodeID]string)
	o.Cluster = drawCluster()
	for id, p := range s.peers {
		if id == s.id {
			p = s.self
		}
		o.Founders = append(o.Founders, id)
		o.Addresses[id] = p.String()
	}
	slices.Sort(o.Founders)
	return o
}

// drawCluster returns a random cluster ID. It has 53 bits, so that JSON parsers do not round it.
func drawCluster() uint64 { return max(random()>>11, 1) }

// checkPlace validates a member's address.
func checkPlace(text string) error {
	_, err := parsePlace(text, defaultPorts)
	return err
}

func gossipOptions(s settings, seeds func() map[raft.NodeID][]string) gossip.Options {
	return gossip.Options{
		ID: s.id, Listen: s.listenGossip, Advertise: s.self.gossipAddress(), Seeds: seeds, Logger: s.log,
		Self: s.self.addresses(), Key: s.gossipKey,
	}
}
