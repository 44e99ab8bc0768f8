package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"coup/couptest"
	"coup/host"
	"coup/host/raftlog"
)

// TestEtcdSimulated runs the same clients against a node built on etcd's Raft library. The node never compacts its log.
func TestEtcdSimulated(t *testing.T) {
	couptest.Simulate(t, couptest.Plan{System: server, Faults: "kill-all,split,torn-write"}, startEtcd)
}

// etcd is a node. Its mutex guards the fields that follow it.
type etcd struct {
	raft.Node
	host    host.Host
	log     *raftlog.Store[entry]
	storage *raft.MemoryStorage
	http    http.Client // for requests to the peers
	asked   atomic.Uint64

	mu      sync.Mutex
	state   node
	applied uint64
	changes map[string]chan error  // by proposal ID
	reads   map[string]chan uint64 // each receives the index that the state must reach
}

// An entry is a raftpb.Entry in the form that raftlog stores.
type entry struct {
	Index uint64
	Proto []byte
}

// A proposal is the payload of an entry.
type proposal struct {
	ID string
	change
}

func startEtcd(h host.Host) (stop func(), err error) {
	n := &etcd{host: h, storage: raft.NewMemoryStorage(), state: node{values: map[string]string{}},
		changes: map[string]chan error{}, reads: map[string]chan uint64{}}
	n.http.Transport = &http.Transport{DialContext: h.Dial}
	n.log, err = raftlog.Open(h, "etcd.log", func(e *entry) uint64 { return e.Index }, raft.ErrUnavailable)
	if err == nil {
		err = n.load()
	}
	if err != nil {
		return nil, err
	}
	var ports []net.Listener
	for _, port := range []string{":7000", ":4100"} {
		l, err := h.Listen("tcp", port)
		if err != nil {
			return nil, err
		}
		ports = append(ports, l)
	}
	n.Node = raft.RestartNode(&raft.Config{ID: uint64(slices.Index(h.Peers(), h.Name()) + 1), ElectionTick: 10,
		HeartbeatTick: 1, Storage: n.storage, Applied: 1, MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 256,
		CheckQuorum: true, PreVote: true, Logger: &raft.DefaultLogger{Logger: log.New(h.Log(), "", log.Ltime)}})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.run(ctx) })
	servers := []*http.Server{{Handler: http.HandlerFunc(n.step)}, {Handler: n}}
	for i, l := range ports {
		running.Go(func() { _ = servers[i].Serve(l) })
	}
	return func() {
		cancel()
		for _, s := range servers {
			_ = s.Close()
		}
		n.Stop()
		n.http.CloseIdleConnections()
		running.Wait()
	}, nil
}

// load fills the storage from the disk, after an initial entry that all nodes assume.
func (n *etcd) load() error {
	var voters []uint64
	for i := range n.host.Peers() {
		voters = append(voters, uint64(i+1))
	}
	hard := &raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(1))}
	err := n.storage.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(1)),
		Term: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: voters}}})
	if kept, missing := n.log.Get([]byte("state")); missing == nil {
		err = errors.Join(err, proto.Unmarshal(kept, hard))
	}
	last, _ := n.log.LastIndex()
	for i := uint64(2); i <= last; i++ {
		var kept entry
		e := new(raftpb.Entry)
		err = errors.Join(err, n.log.GetLog(i, &kept), proto.Unmarshal(kept.Proto, e),
			n.storage.Append([]*raftpb.Entry{e}))
	}
	return errors.Join(err, n.storage.SetHardState(hard))
}

func (n *etcd) run(ctx context.Context) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.Tick()
		case r := <-n.Ready():
			n.keep(r)
			for _, m := range r.Messages {
				go n.send(ctx, m)
			}
			n.apply(r)
			n.Advance()
		}
	}
}

// keep persists the state that the outgoing messages depend on. If the log fails, the node exits.
func (n *etcd) keep(r raft.Ready) {
	var kept []*entry
	for _, e := range r.Entries {
		text, err := proto.Marshal(e)
		if err != nil {
			n.host.Fail(err)
		}
		kept = append(kept, &entry{e.GetIndex(), text})
	}
	if len(kept) > 0 {
		_ = n.log.StoreLogs(kept)
	}
	if !raft.IsEmptyHardState(r.HardState) {
		text, err := proto.Marshal(r.HardState)
		if err != nil {
			n.host.Fail(err)
		}
		_ = n.log.Set([]byte("state"), text)
		_ = n.storage.SetHardState(r.HardState)
	}
	_ = n.storage.Append(r.Entries)
}

func (n *etcd) send(ctx context.Context, m *raftpb.Message) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	text, err := proto.Marshal(m)
	to := "http://" + net.JoinHostPort(n.host.Peers()[m.GetTo()-1], "7000")
	request, invalid := http.NewRequestWithContext(ctx, "POST", to, bytes.NewReader(text))
	if err = errors.Join(err, invalid); err == nil {
		var response *http.Response
		if response, err = n.http.Do(request); err == nil {
			response.Body.Close()
		}
	}
	if err != nil {
		n.ReportUnreachable(m.GetTo())
	}
}

// step handles a message from a peer.
func (n *etcd) step(_ http.ResponseWriter, r *http.Request) {
	m := new(raftpb.Message)
	if text, err := io.ReadAll(r.Body); err == nil && proto.Unmarshal(text, m) == nil {
		_ = n.Step(r.Context(), m)
	}
}

func (n *etcd) apply(r raft.Ready) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range r.ReadStates {
		if wait := n.reads[string(s.RequestCtx)]; wait != nil {
			wait <- s.Index
		}
	}
	for _, e := range r.CommittedEntries {
		n.applied = e.GetIndex()
		var p proposal
		if json.Unmarshal(e.GetData(), &p) != nil {
			continue // a new leader's entry is empty
		}
		err := n.state.change(p.change)
		if wait := n.changes[p.ID]; wait != nil {
			wait <- err
		}
	}
}

// await registers a channel for the response, calls ask, and waits until the response arrives or the request ends.
func await[T any](ctx context.Context, n *etcd, waits map[string]chan T, ask func(id string) error) (answer T,
	err error) {
	id, answered := fmt.Sprint(n.host.Name(), time.Now().UnixNano(), n.asked.Add(1)), make(chan T, 1)
	n.mu.Lock()
	waits[id] = answered
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(waits, id)
	}()
	if err := ask(id); err != nil {
		return answer, err
	}
	select {
	case answer = <-answered:
		return answer, nil
	case <-ctx.Done():
		return answer, ctx.Err()
	}
}

func (n *etcd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	if r.Method == http.MethodGet {
		index, err := await(ctx, n, n.reads, func(id string) error { return n.ReadIndex(ctx, []byte(id)) })
		for ; err == nil; time.Sleep(time.Millisecond) {
			n.mu.Lock()
			value, found := n.state.values[r.URL.Path[1:]]
			applied := n.applied
			n.mu.Unlock()
			switch {
			case applied < index:
				err = ctx.Err()
			case !found:
				http.Error(w, "no such key", http.StatusNotFound)
				return
			default:
				fmt.Fprint(w, value)
				return
			}
		}
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	c, err := changeOf(r)
	if err != nil {
		return
	}
	refused, err := await(ctx, n, n.changes, func(id string) error {
		text, err := json.Marshal(proposal{id, c})
		if err != nil {
			return err
		}
		return n.Propose(ctx, text)
	})
	switch {
	case errors.Is(err, raft.ErrProposalDropped):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case refused != nil:
		http.Error(w, refused.Error(), http.StatusConflict)
	}
}
