package runner

import (
	"time"

	"coup/history"
	"coup/workload"
)

const (
	// A key whose violation stops a run is read rereads more times at each node, rereadPause apart.
	rereads     = 3
	rereadPause = 250 * time.Millisecond
)

// readViolatedKey reads the key whose violation is about to stop the run. Only later reads can tell a stale value from
// a lost write.
func (l *loop) readViolatedKey() {
	_, simulated := l.world.(Simulation)
	if simulated || !l.live.stopped() || l.live.events == nil {
		return
	}
	violation := l.live.events.Violation()
	if violation == nil || violation.Key == "" {
		return
	}
	for round := range rereads {
		for until := l.world.Now() + rereadPause; round > 0 && !l.ended && l.world.Now() < until; {
			l.step(until)
		}
		if l.ended || l.interrupted {
			return
		}
		for _, node := range l.nodes {
			l.submit(ignoring{}, workload.Op{Process: l.unused, F: history.Read, Key: violation.Key, Node: node, Last: true})
		}
	}
}

// ignoring is the generator of requests whose results matter only in the history.
type ignoring struct{ workload.Generator }

// Completed implements workload.Generator.
func (ignoring) Completed(history.Event) {}
