package node

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// This file holds the bugs that need a stalled disk. The correct node does nothing while it waits for its disk. These
// bugs carry on with a part of the work.

// syncPatience is how long SlowSyncAbandoned waits for an fsync.
const syncPatience = 400 * time.Millisecond

// save makes a Ready durable.
func (n *node) save(ready raft.Ready, status raft.BasicStatus) error {
	leads := status.RaftState == raft.StateLeader
	if !leads || len(ready.Entries) == 0 ||
		!slices.ContainsFunc([]Bug{HeartbeatsDuringStall, LeaseDuringStall, TermChangeDuringWrite}, n.bug.Has) {
		return n.storage.save(ready, leads)
	}
	var queries chan *read
	if n.bug.Has(LeaseDuringStall) && time.Since(n.lease.monotonic) < safeLease {
		queries = n.queries
	}
	saved := make(chan error, 1)
	n.running.Go(func() { saved <- n.storage.save(ready, leads) })
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case err := <-saved:
			if n.bug.Has(TermChangeDuringWrite) && n.peerTerm.Load() > status.GetTerm() {
				panic("the term changed while entries were being written")
			}
			return err
		case r := <-queries:
			r.reply(r.query())
		case <-ticker.C:
			if n.bug.Has(HeartbeatsDuringStall) {
				n.sendHeartbeats(status.GetTerm())
			}
		}
	}
}

// sendHeartbeats keeps the followers from starting an election.
func (n *node) sendHeartbeats(term uint64) {
	for _, id := range n.members.GetVoters() {
		if id != n.id {
			n.send(&raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(n.id), To: &id, Term: &term})
		}
	}
}

// syncImpatiently is SlowSyncAbandoned: it leaves a slow fsync to finish in the background, and starts no other
// meanwhile.
func (s *storage) syncImpatiently() error {
	if !s.syncing.CompareAndSwap(false, true) {
		return nil
	}
	wal, synced := s.wal, make(chan error, 1)
	go func() {
		err := wal.Sync()
		s.syncing.Store(false)
		synced <- err
	}()
	select {
	case err := <-synced:
		return err
	case <-time.After(syncPatience):
		return nil
	}
}
