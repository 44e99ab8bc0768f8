package whole

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/memory"
	"coup/raftlab/tracecheck"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/renewal"
	"coup/raftnode/replica"
	"coup/raftnode/store"
	"coup/workload"
)

// A fence is an external store that accepts writes only with the highest fencing token that it has seen. It excludes
// concurrent masters as long as no token is issued twice and later holders get higher tokens.
type fence struct {
	world   *world
	mu      sync.Mutex
	highest uint64
	owners  map[uint64]string // by token
	writes  int
}

// now returns the highest token issued so far.
func (f *fence) now() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.highest
}

// write records a write by owner, whose token was issued at a time when before was the highest token.
func (f *fence) write(owner string, token, before uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if token <= before {
		f.world.fail("%s has token %d, and somebody had %d before", owner, token, before)
	}
	if other := f.owners[token]; other != "" && other != owner {
		f.world.fail("%s and %s have the same token, %d", owner, other, token)
	}
	f.owners[token] = owner
	if token >= f.highest {
		f.highest, f.writes = token, f.writes+1
	}
}

// master repeatedly acquires the lock and writes with its token. It also uses the revisions of an unlocked key as
// tokens, because revisions only increase.
func (f *fence) master(name string, c *client.Client, random *rand.Rand) {
	w := f.world
	db := client.Over(c, "n1", "n2", "n3")
	defer db.Close()
	for life := 0; !w.over.Load(); life++ {
		time.Sleep(time.Duration(random.Int64N(int64(w.pause))))
		ctx, cancel := context.WithTimeout(context.Background(), 3*w.requestTimeout)
		owner, before := fmt.Sprint(name, ".", life), f.now()
		if random.IntN(4) == 0 {
			if done, err := db.Put(ctx, name, owner); err == nil {
				f.write(owner, done.Revision, before)
			}
		} else if session, err := db.Live(ctx, 1500*time.Millisecond); err == nil {
			if lock, err := session.Create(ctx, "lock", owner); err == nil {
				f.write(owner, lock.Revision, before)
				time.Sleep(time.Duration(random.Int64N(int64(w.pause))))
				f.write(owner, lock.Revision, 0)
			}
			_ = session.Close(ctx) // on failure, it expires
		}
		cancel()
	}
}

// kept is a backup, with a key that existed before the backup was taken.
type kept struct {
	file []byte
	mark string
}

// lose kills all processes and creates a new cluster from one node's disk or from an older backup. Either source may
// already have been used for an earlier recovery.
func (w *world) lose(backups []kept) {
	for _, n := range w.nodes {
		if n.crash != nil {
			n.crash()
		}
	}
	survivor := pick(w.random, w.nodes...)
	c := raft.Configuration{Voters: []raft.NodeID{survivor.id}, Cluster: w.random.Uint64() | 1}
	var from *kept // nil for the survivor's disk
	if len(backups) > 0 && w.random.IntN(2) == 0 {
		from = &backups[w.random.IntN(len(backups))]
	}
	for _, n := range w.nodes {
		if n.joins = true; n != survivor || from != nil {
			n.disk.empty()
		}
	}
	w.actions = tracecheck.New()
	if err := survivor.renew(c, from); err != nil {
		w.fail("%s begins no new cluster: %v", survivor.id, err)
		return
	}
	for _, n := range w.nodes {
		n.start()
	}
	var others []confchange.Change
	for _, n := range w.nodes {
		if n != survivor {
			others = append(others, confchange.Change{Op: confchange.Add, Node: n.id})
		}
	}
	for until := time.Now().Add(servesWithin); ; time.Sleep(100 * time.Millisecond) {
		now, err := w.clients[0].Members(context.Background(), string(survivor.id))
		if err == nil && len(now.Voters) == len(w.nodes) && !now.Joint() {
			if from == nil {
				return
			}
			if mark, err := w.clients[0].Read(context.Background(), string(survivor.id), from.mark); err == nil {
				if !mark.Found {
					w.fail("%s was restored from a backup, and lacks the key %s, which was there before", survivor.id, from.mark)
				}
				return
			}
		}
		if err == nil && len(now.Members()) == 1 {
			_, _ = w.clients[0].Change(context.Background(), string(survivor.id), others...)
		}
		if time.Now().After(until) {
			w.fail("the new cluster of %s has not all members after %v: %v, %v", survivor.id, servesWithin,
				now.Configuration, err)
			return
		}
	}
}

// renew does the work of the recover and restore commands.
func (n *node) renew(c raft.Configuration, from *kept) (err error) {
	kept, table, err := n.disk.begin()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.disk.crash()) }()
	if from == nil {
		_, err = renewal.Recover(kept, table, c, time.Now())
		return err
	}
	made, err := renewal.New(renewal.FromBackup(bytes.NewReader(from.file)), c, time.Now())
	if err != nil {
		return err
	}
	return errors.Join(kept.Bootstrap(raft.Base{Configuration: c}), made.Install(kept, 0))
}

// empty replaces the disk with an empty one.
func (d *disk) empty() {
	if d.memory != nil {
		d.memory = store.NewMemory()
	} else {
		d.files = memory.NewDisk()
	}
}

// Catches tokens and revisions that are reused or too low after a cluster loses its majority or all of its disks. The
// recovered state is older than the responses that clients received.
func TestFencesHoldWhateverIsRecovered(t *testing.T) {
	t.Parallel()
	writes, locked := 0, 0
	seeds, first := number(t, "COUP_WHOLE_SEEDS", 12), number(t, "COUP_WHOLE_FIRST", 0)
	for seed := first; seed < first+seeds; seed++ {
		var w *world
		var f *fence
		synctest.Test(t, func(*testing.T) { w, f = playLosses(seed) })
		require.Empty(t, w.failure, "seed %d", seed)
		reasons, done, err := w.load.judge(t.Context())
		require.NoError(t, err, "seed %d", seed)
		require.Empty(t, reasons, "seed %d", seed)
		writes, locked = writes+f.writes, locked+done
	}
	require.Greater(t, writes, int(seeds)*20)
	require.Greater(t, locked, int(seeds)*20)
}

// playLosses executes the run for a seed. It must be called in a synctest bubble.
func playLosses(seed uint64) (*world, *fence) {
	random := rand.New(rand.NewPCG(seed, 0x6c6f73736573))
	w := &world{
		random: random, stops: rand.New(rand.NewPCG(seed, 2)), net: memory.NewNetwork(seed),
		begun: time.Now(),
		raft:  raft.Config{HeartbeatTicks: 2}, requestTimeout: time.Second, pause: 300 * time.Millisecond,
		snapshots: replica.Snapshots{Every: pick[uint64](random, 20, 5000), Keep: 10, ChunkBytes: 1 << 10,
			RestoreBytes: 1 << 10},
		calm: make(chan struct{}, 1), actions: tracecheck.New(),
	}
	f, onFiles, scheme := &fence{world: w, owners: map[uint64]string{}}, random.IntN(3) == 0, "http"
	if secured := rand.New(rand.NewPCG(seed, 0x736563)); secured.IntN(3) == 0 {
		if err := w.secure(); err != nil {
			w.fail("%v", err)
			return w, f
		}
		defer os.RemoveAll(w.security.folder)
		scheme = pick(secured, "https", "grpcs")
	}
	for i := range 3 {
		w.ids = append(w.ids, raft.NodeID(fmt.Sprint("n", i+1)))
	}
	w.urls = urlsOf(scheme, w.ids)
	for _, id := range w.ids {
		n := &node{world: w, id: id, disk: &disk{memory: store.NewMemory(), random: random}}
		if onFiles {
			n.disk.memory, n.disk.files = nil, memory.NewDisk()
		}
		n.start()
		w.nodes = append(w.nodes, n)
	}
	var asking sync.WaitGroup
	locks, err := workload.Find("lock")
	if err != nil {
		w.fail("%v", err)
		return w, f
	}
	for i := range 5 {
		token := operator
		if i > 1 {
			token = master
		}
		c, err := w.newClient("clients", token)
		if err != nil {
			w.fail("%v", err)
			return w, f
		}
		switch w.clients = append(w.clients, c); i {
		case 0:
		case 1:
			well := make(chan struct{})
			close(well)
			w.load = &load{world: w, kind: locks, client: c, seed: seed, fence: f}
			asking.Go(func() { w.load.run(well) })
		default:
			asking.Go(func() { f.master(fmt.Sprint("master", i), c, rand.New(rand.NewPCG(seed, 10+uint64(i)))) })
		}
	}
	var backups []kept
	for i := range 4 {
		time.Sleep(succeedsWithin/2 + time.Duration(random.Int64N(int64(3*time.Second))))
		ctx, node, mark := context.Background(), string(pick(random, w.ids...)), fmt.Sprint("mark", i)
		var file bytes.Buffer
		if _, err := w.clients[0].Write(ctx, node, mark, "x"); err == nil &&
			w.clients[0].Backup(ctx, node, false, &file) == nil {
			backups = append(backups, kept{file.Bytes(), mark})
		}
		if victim := pick(random, w.nodes...); w.failure == "" && random.IntN(2) == 0 { // causes lag or an election
			victim.crash()
			time.Sleep(2 * time.Second)
			if random.IntN(2) == 0 {
				victim.start()
			}
		}
		w.lose(backups)
	}
	time.Sleep(2 * time.Second)
	w.over.Store(true)
	asking.Wait()
	w.clients[0].Close()
	for _, n := range w.nodes {
		if n.crash != nil {
			n.crash()
		}
	}
	time.Sleep(time.Minute) // let connections finish closing; the fake clock stops when this goroutine exits
	return w, f
}
