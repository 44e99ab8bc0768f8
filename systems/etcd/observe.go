package etcd

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"coup/checker"
	"coup/cluster"
)

// status is the state of a member's Raft. Its numbers belong together.
type status struct {
	ID      string `json:"id"`
	Term    uint64 `json:"term"`
	Vote    string `json:"vote"`
	Lead    string `json:"lead"`
	Role    string `json:"raftState"`
	Commit  uint64 `json:"commit"`
	Applied uint64 `json:"applied"`
}

// roles are those of observations, by etcd's names.
var roles = map[string]string{"StateLeader": "leader", "StateFollower": "follower", "StateCandidate": "candidate",
	"StatePreCandidate": "pre-candidate"}

// ballot is a term and a vote that a member has named. It names them before it writes them to its disk.
type ballot struct {
	term   uint64
	vote   string
	commit uint64 // what was committed when it first named them
	saved  bool
}

// after returns what is known once a member has said this, too. Before it applies entries it writes its term and vote
// to its disk. So these are there once it has applied more than was committed when it first named them.
func (b ballot) after(s status) ballot {
	if b.term != s.Term || b.vote != s.Vote {
		return ballot{term: s.Term, vote: s.Vote, commit: s.Commit}
	}
	b.saved = b.saved || s.Applied > b.commit
	return b
}

// Observe implements systems.Connection. The status of the API has no term to hold a member to: it is that of the
// latest entry applied.
func (c *connection) Observe(ctx context.Context, node cluster.Node) checker.Observation {
	o := checker.Observation{Node: node.ID}
	raft, err := c.raft(ctx, node.ClientURL)
	var store struct {
		Index   number `json:"raftIndex"`
		Applied number `json:"raftAppliedIndex"`
	}
	if _, leaving := removalSent.Load(raft.ID); leaving {
		store.Index, store.Applied = number(raft.Commit), number(raft.Applied)
	} else if err == nil {
		err = c.ask(ctx, node.ClientURL, "/v3/maintenance/status", struct{}{}, &store)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		delete(c.ballots, node.ID) // it may have crashed, and forgotten what was not on its disk
		o.Error = err.Error()
		return o
	}
	said := c.ballots[node.ID].after(raft)
	c.ballots[node.ID], c.members[raft.ID] = said, node.ID
	o.Role, o.Leader, o.Term, o.Vote, o.Unsaved = roles[raft.Role], c.members[raft.Lead], raft.Term,
		c.members[raft.Vote], !said.saved
	o.Commit, o.Applied = uint64(store.Index), uint64(store.Applied)
	return o
}

// raft asks a member for the state of its Raft.
func (c *connection) raft(ctx context.Context, url string) (status, error) {
	var answer struct {
		Raft status `json:"raft.status"`
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/debug/vars", nil)
	if err == nil {
		err = c.send(request, &answer)
	}
	if err == nil && strings.Trim(answer.Raft.ID, "0") == "" {
		err = errors.New("its Raft has not started yet, or has ended")
	}
	return answer.Raft, err
}
