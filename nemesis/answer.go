package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
)

// An Observer is a View that can also query individual nodes.
type Observer interface {
	// Ask returns the status that a node reports, or an error if the node does not respond.
	Ask(ctx context.Context, node string) (Standing, error)
}

// Standing is a node's replication status. It is zero for systems that do not report one.
type Standing struct {
	Leader          string // the leader that the node knows, possibly itself
	Commit, Applied uint64 // log indexes
}

const (
	// startTime is how long a node may take to start responding, or to catch up.
	startTime = 20 * time.Second
	// observeTime is the timeout of one status query.
	observeTime = time.Second
)

func (s *Scene) queryNode(ctx context.Context, node string) (Standing, error) {
	nodes, can := s.View.(Observer)
	if !can {
		return Standing{}, errors.New("the nodes cannot be queried")
	}
	ctx, cancel := context.WithTimeout(ctx, observeTime)
	defer cancel()
	return nodes.Ask(ctx, node)
}

// standingWithLeader is like queryNode. If the node knows no leader, it queries all nodes and then that node again.
// Many systems report only each node's role, so a follower's leader is known only after the leader itself has been
// queried.
func (s *Scene) standingWithLeader(ctx context.Context, node string) (Standing, error) {
	now, err := s.queryNode(ctx, node)
	if err != nil || now.Leader != "" || !cluster.TraitsOf(s.Cluster).Leader {
		return now, err
	}
	s.View.Leaders(ctx)
	return s.queryNode(ctx, node)
}

// answers waits up to startTime for a node to respond.
func (s *Scene) answers(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	return Eventually(ctx, ProofPause, func() error {
		_, err := s.queryNode(ctx, node)
		return err
	})
}

// caughtUp waits, with a timeout, until a node responds, knows a leader, and has applied every entry that any node knew
// to be committed at the time of the call. Conditions that the system does not report are skipped.
func (s *Scene) caughtUp(ctx context.Context, node string) error {
	t := cluster.TraitsOf(s.Cluster)
	ctx, cancel := context.WithTimeout(ctx, startTime+t.Failover+t.Restart(len(s.Cluster.Nodes())))
	defer cancel()
	var committed uint64
	for _, id := range IDs(s.Cluster) {
		if now, err := s.queryNode(ctx, id); err == nil {
			committed = max(committed, now.Commit)
		}
	}
	return Eventually(ctx, ProofPause, func() error {
		now, err := s.standingWithLeader(ctx, node)
		if err == nil && (now.Applied < committed || now.Leader == "" && t.Leader) {
			err = fmt.Errorf("%s has applied %d of %d, and its leader is %q", node, now.Applied, committed, now.Leader)
		}
		return err
	})
}
