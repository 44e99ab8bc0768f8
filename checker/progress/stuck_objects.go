package progress

import (
	"cmp"
	"math"
	"strings"
	"time"

	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/requests"
	"coup/history"
)

// maxChance is the probability below which a series of refusals is not put down to the usual rate of refusals.
const maxChance = 1e-6

// A stuckKind is a series of refusals of one operation on one key, without a success in between.
type stuckKind struct {
	*requests.Streak     // its tries are the refusals that the state of the object cannot explain
	refusals         int // all of them
}

// stuckObjects returns the locks, logs and watched keys that only refused one operation. The validity of such a request
// depends on a passing state, so it cannot simply be repeated. Instead, a refusal counts only if, since the previous
// one, the object has changed, the node has served, and the operation has worked elsewhere or stopped for good.
func (a *availability) stuckObjects() (stuck []*requests.Streak) {
	all, rates := a.stuckKinds()
	for _, s := range all {
		if len(s.Tries) < requests.MinTries {
			continue
		}
		usual := rates[job{s.Operation, s.Node}]
		for _, other := range all { // several keys may be stuck, but a node may rightly refuse the keys of other shards
			if other == s || s.Node == "" && other.Node == "" && other.Operation == s.Operation && !other.Ended {
				usual.Asked -= other.refusals
			}
		}
		switch rate := float64(usual.Asked-usual.Worked+1) / float64(usual.Asked+1); {
		case math.Pow(rate, float64(len(s.Tries))) >= maxChance:
		case s.Node != "" && !a.ledger.Shared(true):
		case s.Operation == history.Acquire && s.Node == "" &&
			!a.overdue(excuses.Expire, s.Tried(), a.options.MaxGap): // it may have been held
		default:
			stuck = append(stuck, s.Streak)
		}
	}
	return stuck
}

// stuckKinds returns the series of refusals without an excuse, and how often each operation works.
func (a *availability) stuckKinds() (all []*stuckKind, rates map[job]Tried) {
	rates, open := map[job]Tried{}, map[requests.Kind]*stuckKind{}
	lastWorked := a.lastSuccesses()
	// These hold when the latest success was invoked: by key, by node and by operation.
	changed, served, worked := map[string]time.Duration{}, map[string]time.Duration{}, map[history.F]time.Duration{}
	for _, op := range hist.Pointers(a.evidence.Ops) {
		success, refusal := statefulOutcome(op)
		refusal = refusal && len(a.excuses.Covering(inProgress(&a.evidence, op), excuses.Accept)) == 0
		// A lock that is held, or that a request may have taken, has a reason to refuse.
		if kind := (requests.Kind{Operation: op.F, Key: op.Key}); op.F == history.Acquire && open[kind] != nil &&
			(findsHeld(op) || op.Outcome == history.Info) {
			open[kind].End(op.Invoke)
			delete(open, kind)
		}
		var nodes []string
		if success || refusal {
			nodes = append(nodes, "")
			if op.F == history.Acquire && op.Asked != "" && !requests.IsExpected(op.Error, a.options.ExpectedErrors) {
				nodes = append(nodes, op.Asked)
			}
		}
		for _, node := range nodes {
			kind, rate := requests.Kind{Operation: op.F, Key: op.Key, Node: node}, rates[job{op.F, node}]
			rate.count(op, success)
			rates[job{op.F, node}] = rate
			switch s := open[kind]; {
			case success && s != nil:
				s.End(op.Invoke)
				delete(open, kind)
			case success:
			case s == nil:
				open[kind] = &stuckKind{requests.Open(kind, op.Invoke), 1}
				open[kind].Note(requests.Try{At: op.Invoke, Refused: true}, op.Error)
				all = append(all, open[kind])
			default:
				since := served[op.Asked]
				if last, recovered := lastWorked[op.F]; !recovered || op.Invoke < last { // else it works nowhere anymore
					since = min(since, worked[op.F])
				}
				if op.F != history.Acquire || node != "" { // a lock that no node grants cannot change
					since = min(since, changed[op.Key])
				}
				if s.refusals++; since > s.Tried().To {
					s.Note(requests.Try{At: op.Invoke, Refused: true}, cmp.Or(op.Error, "nothing arrived"))
				}
			}
		}
		if success {
			worked[op.F] = op.Invoke
		}
		if op.Outcome == history.OK {
			if served[op.Asked] = op.Invoke; op.F.Changes() {
				changed[op.Key] = op.Invoke
			}
		}
	}
	return all, rates
}

// lastSuccesses returns when each stateful operation last worked, if that was in the recovery check or later.
func (a *availability) lastSuccesses() map[history.F]time.Duration {
	last, recovery := map[history.F]time.Duration{}, a.evidence.Timeline.Again
	for i := range a.evidence.Ops {
		if op := &a.evidence.Ops[i]; recovery > 0 && op.Invoke >= recovery {
			if success, _ := statefulOutcome(op); success {
				last[op.F] = op.Invoke
			}
		}
	}
	return last
}

// statefulOutcome classifies a request that depends on a passing state. Any other request is neither.
func statefulOutcome(op *history.Op) (success, refusal bool) {
	switch op.F {
	case history.Acquire, history.Release, history.Trim, history.Purge:
		return op.Outcome == history.OK, requests.Refused(op)
	case history.Watch: // one that may start at any revision cannot be too old
		success = hist.Worked(op)
		return success, !success && (op.In == nil || !strings.HasPrefix(op.Error, history.ErrorCompacted))
	case history.WatchStream: // one that is closed at once is never late
		request, _ := history.ParseStreamRequest(op.In)
		_, waited, open := received(op)
		success = hist.Worked(op)
		return success, !success && open && waited.To-waited.From < request.Duration/2
	}
	return false, false
}
