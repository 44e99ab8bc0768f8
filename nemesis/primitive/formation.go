package primitive

import (
	"context"
	"fmt"
	"sync"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// defaultFormationTime is how long nodes on empty disks may take to form a cluster, unless the system asks for more.
const defaultFormationTime = 30 * time.Second

// FormationTime returns how long the nodes of a cluster may take to form it.
func FormationTime(c cluster.Cluster) time.Duration {
	traits := cluster.TraitsOf(c)
	return max(defaultFormationTime, traits.Start) + traits.Failover
}

// EmptyDisks kills all nodes and removes their data.
func EmptyDisks(ctx context.Context, m nemesis.Executor) error {
	nodes := nemesis.IDs(m.Cluster)
	if _, _, err := KillNodes(ctx, m.Cluster, nodes); err != nil {
		return err
	}
	return m.Each(nodes, func(id string) error { return m.Cluster.(cluster.DiskAccess).SetBack(ctx, id, nil) })
}

// StartFromScratch empties all disks and waits for the nodes to form a new cluster.
func StartFromScratch(ctx context.Context, s *nemesis.Scene) error {
	if err := EmptyDisks(ctx, (nemesis.Executor{Cluster: s.Cluster})); err != nil {
		return err
	}
	return AwaitCluster(ctx, s, 1)
}

// AwaitCluster waits until every node responds and knows a leader, as far as the system reports that. It starts each
// dead node up to starts times, as a supervisor would.
func AwaitCluster(ctx context.Context, s *nemesis.Scene, starts int) error {
	m, traits := nemesis.Executor{Cluster: s.Cluster}, cluster.TraitsOf(s.Cluster)
	bound := FormationTime(s.Cluster)
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	s.View.Leaders(ctx) // forget a leader of the previous cluster
	var dead sync.Map
	err := m.Each(nemesis.IDs(s.Cluster), func(id string) error {
		left := starts
		return nemesis.Eventually(ctx, nemesis.ProofPause, func() error {
			if state, err := m.Process(ctx, id); err == nil && state.State == "dead" {
				if left--; left < 0 {
					dead.Store(id, true)
					cancel()
					return nil
				}
				if err := m.Revive(ctx, id); err != nil {
					return err
				}
			}
			now, err := s.StatusWithLeader(ctx, id)
			switch {
			case err != nil:
				return fmt.Errorf("%s did not respond within %v: %w", id, bound, err)
			case traits.Leader && now.Leader == "":
				return fmt.Errorf("%s knew no leader after %v", id, bound)
			}
			return nil
		})
	})
	for _, id := range nemesis.IDs(s.Cluster) {
		if _, exited := dead.Load(id); exited {
			return fmt.Errorf("%s exits each time it is started", id)
		}
	}
	return err
}
