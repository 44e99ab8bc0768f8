// Package node is a replicated key-value store on etcd's Raft library, with bugs that can be switched on at run
// time. It measures how many realistic bugs coup finds in a program that it knows nothing about. Without a bug the
// store is linearizable.
//
// The same code runs as a process, on [host.Real], and under couptest.Simulate.
package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"coup/benchmark/canary"
	"coup/host"
)

const (
	tick          = 50 * time.Millisecond
	electionTicks = 10  // an election starts after 500 to 1,000 ms of silence
	snapshotEvery = 400 // entries
	trailing      = 100 // entries before the snapshot that stay in memory for slow followers
)

// node is one member of the cluster. The fields from raft on belong to the event loop.
type node struct {
	defects
	host    host.Host
	id      uint64
	log     *log.Logger
	ctx     context.Context // ends when the node stops
	running sync.WaitGroup
	events  chan func()

	queries  chan *read    // reads that bypass events; only LeaseDuringStall uses it
	peerTerm atomic.Uint64 // the term of the newest leader whose heartbeat was received

	raft      *raft.RawNode
	storage   *storage
	addresses map[uint64]string
	queues    map[uint64]chan *raftpb.Message
	ticks     int
	leader    uint64 // 0 while unknown
	term      uint64
	contacted bool // a leader has been known since the start

	state       *state
	members     *raftpb.ConfState
	applied     uint64
	appliedTerm uint64
	snapshotted uint64 // the index of the latest snapshot
	restoring   bool   // a snapshot was received since the last tick

	incarnation uint32 // distinguishes the request IDs of this process from those of earlier ones
	sequence    int
	writes      []*write
	reads       []*read
	change      *change // the membership change in progress, if any
	blockedIn   uint64  // the term in which RepeatedAddBlocks drops changes
	transfer    *transfer
	joint       joint
	lease       lease
	catchUp     catchUp
	tuning      tuningState
	watch       watchState
	sealed      sealedState
}

// Start returns the function that starts a node with a bug, or with none if bug is empty. A correct node reports
// to canaries, unless that is nil.
func Start(bug Bug, canaries canary.Sink) host.Start {
	return func(h host.Host) (stop func(), err error) {
		n := newNode(h, bug, canaries)
		if err := n.recover(); err != nil {
			return nil, fmt.Errorf("recovery failed: %w", err)
		}
		return n.serve()
	}
}

func newNode(h host.Host, bug Bug, canaries canary.Sink) *node {
	n := &node{host: h, defects: defects{bug: bug}, id: idOf(h.Name()), log: log.New(h.Log(), "", log.Lmicroseconds),
		events: make(chan func(), 1024), addresses: map[uint64]string{}, queues: map[uint64]chan *raftpb.Message{},
		state: newState(), members: &raftpb.ConfState{}, incarnation: rand.Uint32(), queries: make(chan *read)}
	n.tuning.acks, n.watch.snapshots = map[uint64]*raftpb.Message{}, map[uint64][2]uint64{}
	if bug == "" {
		n.canary = canary.New[Bug](h.Folder(), canaries)
	}
	if bug.Has(RequestIDReused) {
		n.incarnation = 0
	}
	return n
}

// recover loads the disk and creates the Raft state machine.
func (n *node) recover() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	if n.storage, err = openStorage(n.host.Disk(), n.defects, bootstrap(n.host.Peers())); err != nil {
		return err
	}
	if snapshot, _ := n.storage.Snapshot(); !raft.IsEmptySnap(snapshot) {
		n.restore(snapshot, newState())
	}
	n.raft, err = raft.NewRawNode(&raft.Config{
		ID: n.id, ElectionTick: electionTicks, HeartbeatTick: 1, Storage: n.storage, Applied: n.applied,
		MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 64, CheckQuorum: true, PreVote: true, StepDownOnRemoval: true,
		DisableConfChangeValidation: n.bug.Has(JointLeftTwice), // the library would drop the second proposal
		Logger:                      &raft.DefaultLogger{Logger: n.log},
	})
	return err
}

// bootstrap returns the snapshot from which all founding members start, or nil for a node that joins later.
func bootstrap(peers []string) *raftpb.Snapshot {
	if len(peers) == 0 {
		return nil
	}
	s, members := newState(), &raftpb.ConfState{}
	for _, address := range peers {
		s.Addresses[idOf(address)] = address
		members.Voters = append(members.Voters, idOf(address))
	}
	return &raftpb.Snapshot{Data: encode(s),
		Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(bootstrapIndex)), Term: new(uint64(1)), ConfState: members}}
}

func (n *node) serve() (stop func(), err error) {
	peers, err := n.host.Listen("tcp", ":"+peerPort)
	if err != nil {
		return nil, err
	}
	clients, err := n.host.Listen("tcp", ":"+clientPort)
	if err != nil {
		return nil, errors.Join(err, peers.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.ctx = ctx
	server := &http.Server{Handler: n.routes()}
	n.running.Go(n.loop)
	n.running.Go(func() { n.acceptPeers(peers) })
	n.running.Go(func() { _ = server.Serve(clients) })
	return func() {
		cancel()
		_ = errors.Join(server.Close(), peers.Close())
		n.running.Wait()
		n.storage.close()
	}, nil
}

// post runs a function in the event loop.
func (n *node) post(event func()) {
	select {
	case n.events <- event:
	case <-n.ctx.Done():
	}
}

func (n *node) loop() {
	defer func() {
		if p := recover(); p != nil { // under Simulate a panic would end all nodes and the test
			n.host.Fail(fmt.Errorf("panic: %v", p))
		}
	}()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		for n.raft.HasReady() {
			n.handle(n.raft.Ready())
		}
		select {
		case <-n.ctx.Done():
			return
		case <-ticker.C:
			n.tick()
		case r := <-n.queries:
			n.startRead(r.request, r.query)
		case event := <-n.events:
			event()
			for range len(n.events) { // one fsync serves them all
				(<-n.events)()
			}
		}
	}
}

func (n *node) tick() {
	n.ticks++
	n.restoring = false
	n.raft.Tick()
	n.sealedTick()
	n.check(n.storage.sync())
	n.retryWrites(false)
	n.retryReads(false)
	n.advanceChange()
	n.advanceTransfer()
	n.leaveJoint(false)
}

// check ends the node after a storage error.
func (n *node) check(err error) {
	if err != nil {
		n.host.Fail(fmt.Errorf("storage failed: %w", err))
	}
}

// step passes a peer's message to Raft.
func (n *node) step(m *raftpb.Message) {
	n.watchReceived(m)
	if m.GetType() == raftpb.MsgVote || m.GetType() == raftpb.MsgPreVote {
		index, _ := n.storage.LastIndex()
		term, _ := n.storage.Term(index)
		switch {
		case index == 0 && !n.bug.Has(EmptyNodeVotes):
			return // an earlier member with this address may have acknowledged entries that this one lacks
		case n.bug.Has(VoteIgnoresLogTerm):
			m.LogTerm = &term
		case n.bug.Has(VoteIgnoresLogIndex):
			m.Index = &index
		case n.bug.Has(VoteIgnoresSnapshot) && index == n.snapshotted && index > bootstrapIndex:
			m.LogTerm, m.Index = &term, &index
		}
	}
	n.mishandleOldTerm(m)
	n.applyOldSnapshot(m)
	n.rerunAppend(m)
	if n.mishandleResponse(m) || n.ignoredInRole(m) || n.sealedReceive(m) {
		return
	}
	_ = n.raft.Step(m) // Raft tolerates lost messages
}

// handle does the work of one Ready.
func (n *node) handle(ready raft.Ready) {
	status := n.raft.BasicStatus()
	n.rollBackMembers(ready.Entries)
	n.noteCatchUp(ready, status)
	n.mishandleReady(ready, status)
	n.check(n.save(ready, status))
	if !raft.IsEmptySnap(ready.Snapshot) {
		n.install(ready.Snapshot)
	}
	n.noteIndexes(ready.Entries)
	for _, e := range ready.CommittedEntries {
		n.apply(n.sealedApply(e))
	}
	n.raft.Advance(ready)
	n.sealedHandled(ready, status)
	n.leaveJoint(len(ready.CommittedEntries) > 0)
	for _, m := range ready.Messages {
		n.send(m)
	}
	n.confirmReads(ready.ReadStates)
	if status.Lead != n.leader || status.GetTerm() != n.term {
		n.leader, n.term = status.Lead, status.GetTerm()
		n.leaderChanged()
	}
	n.finishReads()
}

func (n *node) leaderChanged() {
	if n.leader != 0 {
		n.contacted, n.lease = true, lease{}
	}
	n.retryWrites(true)
	n.retryReads(true)
}

// leads reports whether the node is the leader, as far as it knows.
func (n *node) leads() bool { return n.raft.BasicStatus().RaftState == raft.StateLeader }

// established reports whether the node has applied an entry of the current term, and so all entries of earlier terms.
func (n *node) established() bool { return n.appliedTerm == n.raft.BasicStatus().GetTerm() }

func (n *node) apply(e *raftpb.Entry) {
	n.applied, n.appliedTerm = e.GetIndex(), e.GetTerm()
	due := n.applied >= n.snapshotted+snapshotEvery
	if due && n.bug.Has(SnapshotIndexAhead) {
		n.snapshot()
	}
	var c command
	switch {
	case e.GetType() == raftpb.EntryConfChange:
		n.applyChange(e)
		due = true // a new member accepts only a snapshot that lists it
	case e.GetType() == raftpb.EntryConfChangeV2:
		n.applyJoint(e)
	case json.Unmarshal(e.GetData(), &c) == nil: // a leader's first entry is empty
		n.state.chain(e.GetData())
		n.watchCommand(c)
		recipient := n.recipient(c.ID)
		n.finishWrite(recipient, n.state.apply(c, n.applied, n.memory()))
	}
	n.finishWritesByIndex()
	if due && n.applied > n.snapshotted {
		n.snapshot()
	}
}

// snapshot saves the state and compacts the log.
func (n *node) snapshot() {
	n.state.expire(n.applied)
	snapshot, err := n.storage.CreateSnapshot(n.applied, n.sealedMembers(), encode(n.state))
	n.check(err)
	n.check(n.storage.checkpoint(n.sealedCheckpoint(snapshot)))
	if first, _ := n.storage.FirstIndex(); n.applied >= first+trailing {
		n.check(n.storage.Compact(n.applied - trailing))
	}
	n.snapshotted = n.applied
	n.log.Printf("saved a snapshot at index %d", n.applied)
}

// install replaces the state with a snapshot from the leader.
func (n *node) install(snapshot *raftpb.Snapshot) {
	into, before, members := newState(), n.state.Values, n.members
	if n.bug.Has(SnapshotMerged) {
		into = n.state
	}
	n.restore(snapshot, into)
	if n.bug.Has(SnapshotNotApplied) {
		n.state.Values = before
	}
	n.mishandleInstall(members)
	n.restoring = true
	n.log.Printf("installed the leader's snapshot at index %d", n.applied)
}

func (n *node) restore(snapshot *raftpb.Snapshot, into *state) {
	n.check(json.Unmarshal(snapshot.GetData(), into))
	if n.bug.Has(ResultsNotRestored) {
		clear(into.Results)
	}
	meta := snapshot.GetMetadata()
	n.state, n.members = into, meta.GetConfState()
	n.applied, n.appliedTerm, n.snapshotted = meta.GetIndex(), meta.GetTerm(), meta.GetIndex()
	n.watch.restored, n.joint = n.applied, joint{}
	maps.Copy(n.addresses, into.Addresses)
}

// nextID returns an ID that no other request in the cluster has.
func (n *node) nextID() string {
	n.sequence++
	return fmt.Sprintf("%s%x", n.idPrefix(), n.sequence)
}

// idPrefix returns the start of the request IDs of this process.
func (n *node) idPrefix() string { return fmt.Sprintf("%x.%x.", n.id, n.incarnation) }

func encode(value any) []byte {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return data
}
