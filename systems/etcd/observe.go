package etcd

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"coup/checker/record"
	"coup/cluster"
)

// status is a consistent snapshot of a member's Raft state.
type status struct {
	ID      string `json:"id"`
	Term    uint64 `json:"term"`
	Vote    string `json:"vote"`
	Lead    string `json:"lead"`
	Role    string `json:"raftState"`
	Commit  uint64 `json:"commit"`
	Applied uint64 `json:"applied"`
}

// roles maps etcd's role names to those of record.Observation.
var roles = map[string]string{"StateLeader": "leader", "StateFollower": "follower", "StateCandidate": "candidate",
	"StatePreCandidate": "pre-candidate"}

// A ballot is a term and vote that a member has reported. etcd reports them before they are on disk.
type ballot struct {
	term   uint64
	vote   string
	commit uint64 // the commit index when they were first reported
	saved  bool
}

// after returns the ballot updated with a new status. A member writes its term and vote to disk before it applies
// entries, so they are durable once it has applied an entry that was not yet committed when it first reported them.
func (b ballot) after(s status) ballot {
	if b.term != s.Term || b.vote != s.Vote {
		return ballot{term: s.Term, vote: s.Vote, commit: s.Commit}
	}
	b.saved = b.saved || s.Applied > b.commit
	return b
}

// Observe implements systems.Connection. It reads the term from /debug/vars, because the term in the status API is only
// the term of the last applied entry.
func (c *connection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	o := record.Observation{Node: node.ID}
	raft, err := c.raft(ctx, node.ClientURL)
	var store struct {
		Header  header `json:"header"`
		Index   number `json:"raftIndex"`
		Applied number `json:"raftAppliedIndex"`
	}
	if _, leaving := removalSent.Load(raft.ID); leaving {
		store.Index, store.Applied = number(raft.Commit), number(raft.Applied)
		// The removal may have failed, and then the member must still be hashed. Any read has the current revision.
		read := object{"key": []byte{0}, "count_only": true, "serializable": true}
		_ = c.post(ctx, node.ClientURL, "/v3/kv/range", read, &store)
	} else if err == nil {
		err = c.post(ctx, node.ClientURL, "/v3/maintenance/status", struct{}{}, &store)
	}
	if err == nil && store.Header.Revision > 0 {
		hashed := c.hashState(ctx, node, uint64(store.Header.Revision))
		o.State, o.StateAt = hashed.hash, hashed.revision
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		delete(c.replicas, node.ID)
		delete(c.ballots, node.ID) // it may have crashed and lost what was not on disk
		o.Error = err.Error()
		return o
	}
	current := c.ballots[node.ID].after(raft)
	c.ballots[node.ID], c.members[raft.ID] = current, node.ID
	o.Role, o.Leader, o.Term, o.Vote, o.Unsaved = roles[raft.Role], c.members[raft.Lead], raft.Term,
		c.members[raft.Vote], !current.saved
	o.Commit, o.Applied = uint64(store.Index), uint64(store.Applied)
	return o
}

// raft queries a member's Raft state.
func (c *connection) raft(ctx context.Context, url string) (status, error) {
	var reply struct {
		Raft status `json:"raft.status"`
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/debug/vars", nil)
	if err == nil {
		err = c.send(request, &reply)
	}
	if err == nil && strings.Trim(reply.Raft.ID, "0") == "" {
		err = errors.New("its Raft node has not started yet, or has stopped")
	}
	return reply.Raft, err
}
