package schedule

import (
	"slices"
	"time"

	"coup/checker/requests"
	"coup/history"
)

const (
	loseResponse = "lose-response"
	// forwardedLosses is the number of losses in one episode. Most hit a read, or a write whose repetition is harmless.
	forwardedLosses = 6
	// forwardedWeight multiplies the share of their strategy, which also moves it forward in the opening.
	forwardedWeight = 3
)

// writers holds the nodes that have acknowledged a write themselves, and not by redirecting the client.
type writers []string

func (w *writers) add(op *history.Op) {
	if op.Outcome == history.OK && !w.forward() && !slices.Contains(*w, op.Node) && requests.Changes(op) {
		*w = append(*w, op.Node)
	}
}

// forward reports whether followers forward writes, provided that the leader has not changed.
func (w writers) forward() bool { return len(w) > 1 }

// stressForwarding makes the run lose responses early and repeatedly if followers forward writes. A follower that
// sends such a write again makes it take effect twice.
func (a *adaptive) stressForwarding() {
	t, _ := a.rotation.find(loseResponse)
	if !a.writers.forward() || t == nil || a.isOwn(t) || a.faults[loseResponse].Custom {
		return
	}
	t.Share *= forwardedWeight
	t.cost /= forwardedWeight
	t.spent /= forwardedWeight
	usual := t.Episode
	t.Episode = func(d dice, first move) []move {
		if first.Fault != loseResponse {
			return usual(d, first)
		}
		quick := move{Fault: loseResponse, Hold: hold{AtLeast: 250 * time.Millisecond}}
		return append(slices.Repeat([]move{quick}, forwardedLosses-1), usual(d, first)...)
	}
}
