package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/internal/catchup"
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
	Term            uint64
}

const (
	// StartTime is how long a node may take to start responding, or to catch up.
	StartTime = 20 * time.Second
	// ElectionWait is how long a fault waits for a leader, in addition to the system's failover time.
	ElectionWait = 3 * time.Second
	// ObserveTime is the timeout of one status query.
	ObserveTime = time.Second
)

// Status returns the status that a node reports, or an error if it does not respond within a second.
func (s *Scene) Status(ctx context.Context, node string) (Standing, error) {
	nodes, can := s.View.(Observer)
	if !can {
		return Standing{}, errors.New("the nodes cannot be queried")
	}
	ctx, cancel := context.WithTimeout(ctx, ObserveTime)
	defer cancel()
	return nodes.Ask(ctx, node)
}

// StatusWithLeader is like Status. If the node knows no leader, it queries all nodes and then that node again.
// Many systems report only each node's role, so a follower's leader is known only after the leader itself has been
// queried.
func (s *Scene) StatusWithLeader(ctx context.Context, node string) (Standing, error) {
	now, err := s.Status(ctx, node)
	if err != nil || now.Leader != "" || !cluster.TraitsOf(s.Cluster).Leader {
		return now, err
	}
	s.View.Leaders(ctx)
	return s.Status(ctx, node)
}

// AwaitResponse waits for a node to respond, for up to startTime or the time that the system declares.
func (s *Scene) AwaitResponse(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, max(StartTime, cluster.TraitsOf(s.Cluster).Start))
	defer cancel()
	return Eventually(ctx, ProofPause, func() error {
		_, err := s.Status(ctx, node)
		return err
	})
}

// AwaitCaughtUp waits, with a timeout, until a node responds, knows a leader, and has applied every entry that any node
// knew to be committed at the time of the call. Conditions that the system does not report are skipped.
func (s *Scene) AwaitCaughtUp(ctx context.Context, node string) error {
	t := cluster.TraitsOf(s.Cluster)
	ctx, cancel := context.WithTimeout(ctx, max(StartTime, t.Start)+t.Failover+t.Restart(len(s.Cluster.Nodes())))
	defer cancel()
	committed := catchup.Target(s.Committed(ctx))
	return Eventually(ctx, ProofPause, func() error {
		now, err := s.StatusWithLeader(ctx, node)
		if err == nil && (!committed.Reached(now.Applied) || now.Leader == "" && t.Leader) {
			err = fmt.Errorf("%s has applied %d of %d, and its leader is %q", node, now.Applied, committed, now.Leader)
		}
		return err
	})
}

// Committed returns the highest commit index that a node reports, or 0.
func (s *Scene) Committed(ctx context.Context) (index uint64) {
	for _, id := range IDs(s.Cluster) {
		if now, err := s.Status(ctx, id); err == nil {
			index = max(index, now.Commit)
		}
	}
	return index
}

// AwaitLeaderOtherThan returns a leader that is not in former, or "" if there is none within patience.
func (s *Scene) AwaitLeaderOtherThan(ctx context.Context, patience time.Duration, former ...string) (leader string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_ = Eventually(ctx, 2*LeaderPollInterval, func() error {
		leaders := Without(s.View.Leaders(ctx), former...)
		if len(leaders) == 0 {
			return ErrNoLeader
		}
		leader = leaders[len(leaders)-1]
		return nil
	})
	return leader
}

// LeaderPollInterval is the interval of polling for a leader. It is short compared with an election.
const LeaderPollInterval = 15 * time.Millisecond
