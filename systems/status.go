package systems

import (
	"context"
	"errors"
	"sync"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
)

// Status is what a node reports about itself. Leave a field zero if your system has no equivalent.
type Status struct {
	// Leader is true if the node believes that it is the leader. A deposed leader may still believe so.
	Leader bool
	// Term is the node's current term, epoch or ballot. coup checks that no term has two leaders. Once the cluster is
	// healthy, all nodes must report the same term.
	Term uint64
	// TermDurable is true if Term has been synced to disk. coup then also checks that it never decreases, even after a
	// crash. Most Raft libraries report a new term before they sync it, so leave this false unless you are sure.
	TermDurable bool
	// Applied is the index of the last log entry that the node has applied. After the last fault, every node must
	// reach an index that the leader has reported.
	Applied uint64
	// StateHash is a hash of the keys and values after entry Applied, as text, and must be read atomically with Applied.
	// coup checks that nodes at the same index have the same hash.
	StateHash string
	// LastIndex and LastTerm identify the last entry of the node's log. coup uses them to explain a failure.
	LastIndex, LastTerm uint64
	// FirstIndex is the index of the first entry that the log still has. With LastIndex, it shows that a node has caught
	// up from a snapshot.
	FirstIndex uint64
}

// statusObserver turns the results of Server.Status into observations.
type statusObserver struct {
	status func(context.Context, cluster.Node) (Status, error)

	mu     sync.Mutex
	leader string // the node that claimed leadership in the highest term; empty once it has given up the claim
	term   uint64 // of that claim
}

func (s *statusObserver) observe(ctx context.Context, node cluster.Node) record.Observation {
	o := record.Observation{Node: node.ID}
	status, err := guarded(ctx, node, func() (Status, error) { return s.status(ctx, node) })
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil && status.Leader && (s.leader == "" || s.leader == node.ID || status.Term >= s.term):
		s.leader, s.term = node.ID, status.Term
	case s.leader == node.ID:
		s.leader = ""
	}
	if err != nil {
		if o.Error = "status: " + err.Error(); errors.As(err, new(impossible)) {
			o.Error = history.ErrorImpossible + ": " + err.Error()
		}
		return o
	}
	o.Role, o.Leader = "follower", s.leader
	if status.Leader {
		o.Role, o.Leader = "leader", node.ID
	}
	o.Term, o.Unsaved = status.Term, !status.TermDurable
	o.Commit, o.Applied, o.State = status.Applied, status.Applied, record.StateHash(status.StateHash)
	o.FirstIndex, o.LastIndex, o.LastTerm = status.FirstIndex, status.LastIndex, status.LastTerm
	return o
}
