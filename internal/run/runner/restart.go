package runner

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/internal/judge/exits"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// A restart is the pending restart of a node that exited by itself.
type restart struct {
	node string
	at   time.Duration
}

// restartDelay is the maximum time that such a node stays down.
const restartDelay = 2 * time.Second

// restartLane is the lane that restarts dead nodes.
const restartLane = "node restarts"

// restartLater schedules the restart of a node that exited. nth is the number of leaders that have exited so far, and
// selects the random delay.
func (s *injector) restartLater(node string, nth int) {
	delay := random.Stream(s.seed, fmt.Sprint("rising ", nth)).Int64N(int64(restartDelay))
	s.restarts = append(s.restarts, restart{node, s.world.Now() + time.Duration(delay)})
}

// restartExited performs the first restart that is due, unless an active fault targets its node, in which case healing
// restarts it. It returns when to call again.
func (s *injector) restartExited(now time.Duration) time.Duration {
	next := workload.Never
	for i, r := range s.restarts {
		targeted := slices.ContainsFunc(s.lanes,
			func(l *lane) bool { return l.Active != nil && slices.Contains(l.Active.Install.Targets, r.node) })
		switch {
		case targeted:
		case now < r.at:
			next = min(next, r.at)
		case len(s.lanes) == 1 && s.lanes[0].Busy:
		case s.claims.acquire(restartLane, []nemesis.Resource{{Kind: nemesis.TheProcess, Node: r.node}}) != nil:
			s.claims.giveUp(restartLane)
			next = min(next, now+blockedRetry)
		default:
			s.restarts = slices.Delete(s.restarts, i, i+1)
			s.repair([]string{r.node})
			return workload.Never
		}
	}
	return next
}

// blockedRestarts returns the nodes that have exited as planned, and that nothing but a lane's fault keeps from being
// restarted. It omits those whose files the fault may have modified.
func (s *injector) blockedRestarts(l *lane) (nodes []string) {
	if !s.plannedExits || !s.alone(l) {
		return nil
	}
	install := l.Active.Install
	for _, r := range s.restarts {
		if catalogue.EffectOf(install).Files != faultspec.FilesModified || !slices.Contains(install.Targets, r.node) {
			nodes = append(nodes, r.node)
		}
	}
	return nodes
}

// restartBeforeRetry starts the blockedRestarts after a failed attempt to heal, and reports whether there were any.
// Otherwise they would wait for the healing, which may be waiting for a quorum.
func (s *injector) restartBeforeRetry(l *lane) bool {
	nodes := s.blockedRestarts(l)
	if !l.cure.failed || len(nodes) == 0 {
		return false
	}
	l.cure.failed = false
	s.restarts = slices.DeleteFunc(s.restarts, func(r restart) bool { return slices.Contains(nodes, r.node) })
	s.repair(nodes)
	return true
}

// repair restarts the given nodes if they are dead. nil means all nodes.
func (s *injector) repair(nodes []string) {
	s.repairing = true
	s.world.Inject(restartLane, func(ctx context.Context, c cluster.Cluster, _ nemesis.View) error {
		var restart nemesis.Fault
		if supervised, ok := c.(cluster.Supervised); ok {
			restart.Patience = supervised.RestartTime()
		}
		ctx, cancel := context.WithTimeout(ctx, max(actionTimeout, restart.Patience))
		defer cancel()
		killer, ok := c.(cluster.Killer)
		if !ok {
			return nil
		}
		for _, node := range names(c) {
			if nodes != nil && !slices.Contains(nodes, node) {
				continue
			}
			state, err := killer.Process(ctx, node)
			if err != nil {
				return fmt.Errorf("process of %s: %w", node, err)
			}
			if state.State != "dead" || cluster.IsLost(c, node) {
				continue
			}
			if err := killer.Restart(ctx, node); err != nil && !cluster.IsLost(c, node) {
				return fmt.Errorf("restart %s: %w", node, err)
			}
		}
		return nil
	}, func(i Injected) {
		s.repairing = false
		s.claims.release(restartLane)
		if i.Err != nil {
			s.listener.broke(i.excuse(), "Dead nodes could not be restarted: %v.", i.Err)
		}
	})
}

// failedStartTime is how long a node that cannot start is expected to run.
const failedStartTime = 2 * time.Second

// retryStarts gives the nodes that have exited enough starts to show that they cannot restart. That may be why a
// membership change was never undone, and the run has no other occasion to find out.
func (l *loop) retryStarts() {
	s := l.injector
	for range exits.MaxStarts {
		var nodes []string
		for _, r := range s.restarts {
			nodes = append(nodes, r.node)
		}
		if len(nodes) == 0 || l.ended || l.exits.dead || l.discards() || !s.idle() {
			return
		}
		s.restarts = nil
		s.repair(nodes)
		for !l.ended && s.repairing {
			l.step(workload.Never)
		}
		for limit := l.deadline(failedStartTime); !l.ended && len(s.restarts) == 0 && !limit.over(); {
			l.step(limit.end())
		}
	}
}

// ExitedLeaders returns the blockedRestarts of a run's only lane. A fault that needs a quorum to heal restarts them
// itself, because the injector waits for it.
func (w *workloadControl) ExitedLeaders() []string {
	if w == nil || w.loop.options.MaxReign == 0 {
		return nil
	}
	var nodes []string
	running := w.onLoop(func(l *loop) {
		if lanes := l.injector.lanes; len(lanes) == 1 && lanes[0].Active != nil {
			nodes = l.injector.blockedRestarts(lanes[0])
		}
	})
	if !running {
		return nil
	}
	return nodes
}

// LeaderRestarted cancels the restart of one of the ExitedLeaders.
func (w *workloadControl) LeaderRestarted(node string) {
	w.onLoop(func(l *loop) {
		l.injector.restarts = slices.DeleteFunc(l.injector.restarts, func(r restart) bool { return r.node == node })
	})
}
