package raft

import (
	"encoding/json"
	"fmt"

	"coup/raftnode/raft/confchange"
)

// EncodeConfiguration encodes c as the Data of a configuration entry.
func EncodeConfiguration(c Configuration) []byte {
	data, err := json.Marshal(c)
	if err != nil {
		panic(fmt.Sprintf("raft: a configuration cannot be encoded: %v", err)) // cannot happen
	}
	return data
}

func decodeConfiguration(e *Entry) (Configuration, error) {
	var c Configuration
	if err := json.Unmarshal(e.Data, &c); err != nil {
		return c, fmt.Errorf("raft: configuration in entry %d: %w", e.Index, err)
	}
	if err := c.Validate(); err != nil {
		return c, fmt.Errorf("raft: configuration in entry %d: %w", e.Index, err)
	}
	return c, nil
}

// ProposeChange appends a new configuration to the leader's log, where it takes effect immediately. If the set of
// voters changes, the configuration is joint (thesis, 4.3), and the leader leaves it automatically once it is
// committed.
//
// After any error the request had no effect. The errors are *NotLeaderError, ErrTransferring, ErrNotReady,
// *ChangeInFlightError, *LaggingError and *confchange.RefusedError.
func (r *Raft) ProposeChange(changes []confchange.Change) (index, term uint64, err error) {
	switch {
	case r.role != Leader:
		return 0, 0, r.notLeader()
	case r.transfer.to != "":
		return 0, 0, ErrTransferring
	case !r.termCommitted:
		return 0, 0, ErrNotReady
	}
	if now := r.inForce(); now.Joint() || now.index > r.log.commit {
		return 0, 0, &ChangeInFlightError{now.index, now.Configuration}
	}
	next, err := confchange.Enter(r.Configuration(), changes)
	if err != nil {
		return 0, 0, err
	}
	for _, change := range changes {
		if change.Op == confchange.Promote && !r.caughtUp(change.Node) {
			return 0, 0, &LaggingError{change.Node, r.matchOf(change.Node), r.log.last()}
		}
	}
	return r.appendConfiguration(next), r.term, nil
}

func (r *Raft) appendConfiguration(c Configuration) uint64 {
	return r.appendAsLeader(Entry{Type: EntryConfiguration, Data: EncodeConfiguration(c)})
}

// caughtUp reports whether a learner may be promoted. It must be close enough to the leader not to delay commits, and
// it must have the entry that added it, because it does not vote before then.
func (r *Raft) caughtUp(id NodeID) bool {
	p := r.peers.of(id)
	return p != nil && r.recentlyActive(p) && p.state == replicating && p.match >= p.epoch &&
		p.match+uint64(r.config.PromotionLag) >= r.log.last()
}

func (r *Raft) matchOf(id NodeID) uint64 {
	if p := r.peers.of(id); p != nil {
		return p.match
	}
	return 0
}

// manageMembers takes the next step of a membership change once the current configuration is committed, whichever
// leader started the change. It leaves a joint configuration, promotes learners that have caught up, removes the voters
// that they replace, and steps down if this leader is no longer a voter (thesis, 4.2.2).
func (r *Raft) manageMembers() {
	now := r.inForce()
	if !r.termCommitted || now.index > r.log.commit {
		return
	}
	switch {
	case now.Joint():
		r.appendConfiguration(confchange.Leave(now.Configuration))
	case !now.IsVoter(r.config.ID):
		r.broadcastHeartbeat() // tell the followers that the configuration is committed
		r.sendTimeoutNow(r.transferTarget())
		r.becomeFollower(r.term, "")
	case len(now.Promote) > 0 && r.transfer.to == "":
		var ready []NodeID
		for _, id := range now.Promote {
			if r.caughtUp(id) {
				ready = append(ready, id)
			}
		}
		if len(ready) == 0 {
			return
		}
		next, err := confchange.Enter(now.Configuration, now.Promotion(ready))
		if err != nil {
			r.fail(err)
			return
		}
		if len(now.Retire) == 0 || r.hears(next.Quorum()) { // a remaining voter may have failed since the request
			r.appendConfiguration(next)
		}
	}
}

// updatePeers synchronizes a leader's peers with the active configuration. A new peer starts a new epoch, and is probed
// from index next.
func (r *Raft) updatePeers(next uint64) {
	if r.role != Leader {
		return
	}
	now := r.inForce()
	before := r.peers
	r.peers = make(peers, 0, len(now.replicated))
	for _, id := range now.replicated {
		if id == r.config.ID {
			continue
		}
		p := before.of(id)
		if p == nil {
			p = &progress{id: id, epoch: max(now.index, r.log.last()), heard: r.now}
			p.probe(next)
		}
		r.peers = append(r.peers, p)
	}
	// With fewer voters, the responses already received may confirm a read, and no later response would trigger this
	// check.
	r.answerReads()
}
