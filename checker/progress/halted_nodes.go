package progress

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// HaltedNodeResponses cross-checks the nemesis: a node that a fault has killed or paused cannot respond to a request
// sent during the fault. If it did, the fault was not active, and its coverage is meaningless. Requests sent earlier
// are ignored, because their responses may have been in transit.
func HaltedNodeResponses(evidence record.Evidence) (found []string) {
	for _, f := range record.ByAction(evidence.Faults) {
		if f.Attempt != record.Installed || len(f.Halted) == 0 || !evidence.KnowsEnd(f) {
			continue
		}
		meanwhile := func(node string, asked, at time.Duration) bool {
			return asked > f.From && at < f.To && slices.Contains(f.Halted, node)
		}
		node, at, advice := "", record.Never, ""
		for _, op := range hist.InvokedBetween(evidence.Ops, f.From, f.To) {
			if op.Return < at && provesRunning(op) && meanwhile(op.Node, op.Invoke, op.Return) {
				node, at, advice = op.Node, op.Return, ""
				if op.Term == 0 {
					advice = " If the client sent the request to another node, it must report that node."
				}
			}
		}
		for _, o := range evidence.Observations {
			if o.Time < at && hasNodeData(o) && meanwhile(o.Node, o.Asked, o.Time) {
				node, at, advice = o.Node, o.Time, ""
			}
		}
		if node != "" {
			found = append(found,
				fmt.Sprintf("%s responded at %s, although %s had stopped it at %s: the fault was not active.%s",
					node, hist.Time(at), f.Name, hist.Time(f.From), advice))
		}
	}
	return found
}

// provesRunning reports whether an operation's outcome must have come from a running node. A successful release or
// watch need not have: a client can release a lock or session by closing its connection, and an open watch can return
// events that it received earlier.
func provesRunning(op history.Op) bool {
	switch {
	case op.Outcome == history.OK:
		return op.Term > 0 || op.F != history.Release && op.F != history.Watch && op.F != history.WatchStream
	case op.Outcome == history.Fail:
		return strings.HasPrefix(op.Error, history.ErrorMismatch)
	}
	return false
}

// hasNodeData reports whether an observation has data from the node itself. A successful connection is not enough: the
// kernel accepts connections for a paused node, and Docker's proxy does so for a dead one.
func hasNodeData(o record.Observation) bool {
	return o.Error == "" && (o.Term > 0 || o.Role != "" || o.Leader != "")
}
