package runner

import (
	"time"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/nemesis/liveness"
)

var _ liveness.Referee = (*laneView)(nil)

// livenessGoals holds the names under which missed goals are stored.
var livenessGoals = map[liveness.Goal]string{
	liveness.Write: progress.GoalMajority, liveness.Change: progress.GoalChange, liveness.CatchUp: progress.GoalCaughtUp,
}

// LivenessDeadline implements liveness.Referee. A client that holds a lock can keep all others from writing, so such
// workloads owe no write.
func (w *workloadControl) LivenessDeadline(goal liveness.Goal, grace time.Duration) liveness.Deadline {
	var started liveness.Deadline
	running := w.onLoop(func(l *loop) {
		if l.broken() || len(l.missed) > 0 || goal == liveness.Write && model.PropertiesOf(l.options.Model()).Leases {
			return
		}
		limit := l.confirmingDeadline(checker.MaxGap + 2*l.traits.Failover + grace)
		started = livenessDeadline{w, livenessGoals[goal], limit}
	})
	if !running {
		return nil
	}
	return started
}

// ProbeWrite implements liveness.Referee.
func (w *workloadControl) ProbeWrite(node string) {
	w.onLoop(func(l *loop) {
		if op, ok := l.probe.Change(node); ok {
			l.submit(&l.probe, op)
		}
	})
}

// A livenessDeadline is a deadline for a fault, which runs beside the loop.
type livenessDeadline struct {
	control *workloadControl
	goal    string
	limit   deadline
}

// Over implements liveness.Deadline.
func (d livenessDeadline) Over() bool {
	over := false
	running := d.control.onLoop(func(l *loop) { over = l.broken() || d.limit.over() })
	return !running || over
}

// Miss implements liveness.Deadline. Clients stop once a run is broken, so the cluster is not to blame after that.
func (d livenessDeadline) Miss(detail string, nodes []string) {
	d.control.onLoop(func(l *loop) {
		if l.broken() {
			return
		}
		d.limit.miss(d.goal, shortfall{detail, nodes})
		l.live.report("a connected majority stopped making progress")
	})
}
