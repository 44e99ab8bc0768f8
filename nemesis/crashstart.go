package nemesis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
)

// formTime is how long nodes on empty disks may take to form a cluster, unless the system asks for more.
const formTime = 30 * time.Second

// formBound returns how long the nodes of a cluster may take to form it.
func formBound(c cluster.Cluster) time.Duration {
	traits := cluster.TraitsOf(c)
	return max(formTime, traits.Start) + traits.Failover
}

// straggleTime is how long other nodes get to reach the point at which the first one was hit.
const straggleTime = time.Second

// FirstStart reports whether the fault acts during the first start of a cluster, and whether it does nothing else.
func (f Fault) FirstStart() (acts, only bool) {
	c := f.crash
	if c == nil {
		return false, false
	}
	only = c.trigger == crashpoint.FirstStart
	return only || c.pattern == "" && c.trigger == "" && !c.onlyRunning, only
}

// CanRepeatFirstStart returns why HitFirstStart is not possible on a cluster, or nil if it is.
func (f Fault) CanRepeatFirstStart(c cluster.Cluster) error {
	return f.crash.canTrigger(crashpoint.FirstStart, c)
}

// HitFirstStart empties all disks and starts the cluster again with nodes armed. A cluster starts for the first time
// only once, so this is the only way to try more than one of those points in a run. It must not be called after clients
// have written anything. If no point was reached, the outcome is ResultSkipped.
func (f Fault) HitFirstStart(ctx context.Context, s *Scene) (Installed, Outcome) {
	r := f.crash.newRun(s)
	a := r.choose([]crashpoint.Trigger{crashpoint.FirstStart}, 0)
	a.Everywhere = false // the scope determines which nodes are armed
	for point, mode := range a.Plan.Points {
		if mode == crashpoint.Fail { // a program that is not installed yet may well give up after an I/O error
			a.Plan.Points[point] = crashpoint.Before
		}
	}
	r.node, r.down, r.afterHit = r.order[0], r.order, crashpoint.FirstStart
	if err := r.emptyDisks(ctx); err != nil {
		return nil, Skipped(err)
	}
	switch {
	case r.repeat != nil:
		r.scope = r.repeat.Install.Scope
	case r.pattern == "" && r.atLeader: // half of the time
		r.scope = crashpoint.All
	}
	// Nodes that start together take the same steps, so one power loss can catch them all at the same point.
	others := Without(r.targets(r.scope), r.node)
	if err := r.Each(others, func(id string) error {
		_, err := r.points.CrashPoints(ctx, id, crashpoint.Request{Arm: &a.Plan})
		return err
	}); err != nil {
		return nil, Skipped(err)
	}
	var outcome Outcome
	record, err := r.attempt(ctx, a, func(hit *CrashPoint) {
		_ = r.Each(others, func(id string) error { // a node that does not reach the point is killed wherever it is
			_, err := r.points.CrashPoints(ctx, id, crashpoint.Request{Wait: straggleTime})
			return err
		})
		outcome = r.act(ctx, hit)
	})
	if record.Hit == nil {
		if len(others) > 0 { // they may have been hit, which no event would record
			err = errors.Join(err, r.emptyDisks(ctx))
		}
		if err == nil {
			err = errors.New("it " + r.missed())
		}
		return nil, Skipped(err)
	}
	outcome.CrashPoint = record
	return r, outcome
}

// emptyDisks kills all nodes and removes their data.
func (m Executor) emptyDisks(ctx context.Context) error {
	nodes := IDs(m.Cluster)
	if _, _, err := KillNodes(ctx, m.Cluster, nodes); err != nil {
		return err
	}
	return m.Each(nodes, func(id string) error { return m.Cluster.(cluster.DiskAccess).SetBack(ctx, id, nil) })
}

// StartFromScratch empties all disks and waits for the nodes to form a new cluster.
func (s *Scene) StartFromScratch(ctx context.Context) error {
	if err := (Executor{s.Cluster}).emptyDisks(ctx); err != nil {
		return err
	}
	return s.AwaitCluster(ctx, 1)
}

// AwaitCluster waits until every node responds and knows a leader, as far as the system reports that. It starts each
// dead node up to starts times, as a supervisor would.
func (s *Scene) AwaitCluster(ctx context.Context, starts int) error {
	m, traits := Executor{s.Cluster}, cluster.TraitsOf(s.Cluster)
	bound := formBound(s.Cluster)
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	s.View.Leaders(ctx) // forget a leader of the previous cluster
	var dead sync.Map
	err := m.Each(IDs(s.Cluster), func(id string) error {
		left := starts
		return Eventually(ctx, ProofPause, func() error {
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
			now, err := s.standingWithLeader(ctx, id)
			switch {
			case err != nil:
				return fmt.Errorf("%s did not respond within %v: %w", id, bound, err)
			case traits.Leader && now.Leader == "":
				return fmt.Errorf("%s knew no leader after %v", id, bound)
			}
			return nil
		})
	})
	for _, id := range IDs(s.Cluster) {
		if _, exited := dead.Load(id); exited {
			return fmt.Errorf("%s exits each time it is started", id)
		}
	}
	return err
}
