package crashimage

import "time"

const (
	// wholeShare is the part of the time that goes to samples of a whole cluster.
	wholeShare = 1.0 / 3
	// maxWorkers bounds the images that exist at the same time.
	maxWorkers = 16
	// maxWorkersPerCPU bounds the cost of watching nodes that wait.
	maxWorkersPerCPU = 5
)

// A lane is a way to run trials: nodes alone in parallel, or the whole cluster.
type lane struct {
	workers   []*worker
	whole     bool
	spent     time.Duration
	trials    int
	passes    int
	exhausted bool
	// occupied is the time that its trials have taken, and waited is the part in which their nodes did nothing.
	occupied, waited time.Duration
}

// isDue reports whether the lane of the whole cluster is behind its share of the time.
func (l *lane) isDue(alone *lane) bool {
	return !l.exhausted && (alone.exhausted || alone.trials > 0 && l.credit(alone) > 0)
}

func (l *lane) credit(alone *lane) time.Duration {
	return time.Duration(wholeShare*float64(l.spent+alone.spent)) - l.spent
}

// batchSize returns the number of states for the next pass. Each pass replays the traces from their start, so it should
// be long. But it takes its states in the order of time and not of value, so it must end well within the budget.
func (l *lane) batchSize(alone *lane, left, budget time.Duration) int {
	least := 2 * len(l.workers)
	if l.trials == 0 {
		return least
	}
	length := max(left/4, min(left, max(2*time.Second, budget/6)))
	if l.whole && !alone.exhausted {
		length = min(length, l.credit(alone))
	}
	return max(least, min(8*l.trials, int(length/max(l.spent/time.Duration(l.trials), time.Millisecond))))
}

// wantedWorkers returns the number of trials that keep the CPUs busy. Many nodes spend most of a recovery waiting, for
// an election timeout or for their peers. One more trial covers the time in which an image is built.
func (l *lane) wantedWorkers(cpus int) int {
	count := cpus + 1
	if l.occupied > 0 {
		busy := max(1-l.waited.Seconds()/l.occupied.Seconds(), 1.0/maxWorkersPerCPU)
		count = int(float64(cpus)/busy) + 1
	}
	return min(count, maxWorkers)
}

// staff gives the lane of single nodes the workers that it wants, unless it uses the network of the run.
func (e *explorer) staff(l *lane) error {
	if len(l.workers) > 0 && l.workers[0] == e.shared {
		return nil
	}
	count := l.wantedWorkers(max(e.CPUs, 1))
	for len(e.isolated) < count {
		w, err := e.newWorker(true)
		if err != nil {
			return err
		}
		e.isolated = append(e.isolated, w)
	}
	l.workers = e.isolated[:count]
	return nil
}

func (e *explorer) newWorker(isolated bool) (*worker, error) {
	dir := e.newPath("sandbox")
	sandbox, err := e.Environment.Sandbox(dir, isolated)
	if err != nil {
		return nil, err
	}
	return &worker{setup: &e.Setup, sandbox: sandbox, dir: dir}, nil
}
