package runner

import (
	"slices"
	"time"

	"coup/checker/record"
)

// maxExitDelay is how long a node's next process may serve before the run learns that the previous one has exited.
const maxExitDelay = 10 * time.Second

// responses holds the recent responses of each node. The recorded status omits those that report no change.
type responses map[string]*responseTimes

type responseTimes struct {
	sent []time.Duration // of the recent requests that the node responded to, and of the last one before those
	// served means that the node has responded to a request that was sent after since.
	served bool
	since  time.Duration
	// excused means that an excuse for the node's log ends when it serves.
	excused bool
}

func (r responses) of(node string) *responseTimes {
	if r[node] == nil {
		r[node] = &responseTimes{}
	}
	return r[node]
}

// await makes the node's first response after the given time an incident.
func (r responses) await(node string, since time.Duration, excused bool) {
	t := r.of(node)
	t.served, t.since, t.excused = false, max(t.since, since), t.excused || excused
}

// before returns when the last request before a time was sent that the node responded to, or 0.
func (r responses) before(node string, at time.Duration) (last time.Duration) {
	for _, sent := range r.of(node).sent {
		if sent < at {
			last = max(last, sent)
		}
	}
	return last
}

// responded notes that a node has responded to a request that was sent at the given time.
func (l *loop) responded(node string, sent time.Duration) {
	t := l.exits.responses.of(node)
	if t.sent = append(t.sent, max(sent, 1)); len(t.sent) > 2 && sent-t.sent[1] > 2*maxExitDelay {
		last := l.exits.responses.before(node, sent-maxExitDelay)
		t.sent = slices.DeleteFunc(t.sent, func(at time.Duration) bool { return at < last })
	}
	if t.served || sent < t.since || node == "" {
		return
	}
	l.recordIncident(record.Incident{Kind: record.IncidentServed, Node: node, Since: sent, At: l.world.Now()})
	if t.excused {
		l.searchLogs()
	}
	t.served, t.excused = true, false
}
