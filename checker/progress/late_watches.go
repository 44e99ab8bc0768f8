package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// resubscribeTime is how long after its last excuse a node may still overlook a waiting client. It needs no time for a
// failover, because it has notified other clients.
const resubscribeTime = 2 * time.Second

// lateNotifications reports watchers that were notified of a change too late.
func (a *availability) lateNotifications() {
	var since time.Duration // when the change that first missed was acknowledged, or else when first returned
	var first *history.Op
	var how string
	var excuse string // empty if any delay is confirmed
	count := 0
	late := func(op *history.Op, from time.Duration, waited record.Span, format string, arguments ...any) {
		if count == 0 || excuse != "" {
			excuse = record.StarvationExcuse(a.evidence, waited, a.options.maxWait())
		}
		if count++; first == nil || op.Return < first.Return {
			first, since, how = op, from, fmt.Sprintf(format, arguments...)
		}
	}
	for _, key := range record.Keys(a.evidence) {
		var changes []acknowledged
		for _, op := range key.Ops {
			if strings.HasPrefix(op.Error, history.ErrorLate) {
				waited := record.Span{From: op.Invoke, To: op.Return}
				exposed := record.Span{From: waited.From - resubscribeTime, To: waited.To}
				if covering := a.excuses.Covering(exposed, excuses.Notify); len(covering) > 0 {
					a.apply(covering...)
				} else if record.StallExcuse(a.evidence, waited) != "" {
					a.apply(excuses.Stall(waited))
				} else {
					late(op, op.Return, waited, "%s", strings.TrimPrefix(op.Error, history.ErrorLate+": "))
				}
			}
			through, waited, open := received(op)
			if !open {
				continue
			}
			if changes == nil {
				changes = acknowledgements(key.Ops)
			}
			at, _ := slices.BinarySearchFunc(changes, through+1,
				func(c acknowledged, revision uint64) int { return cmp.Compare(c.revision, revision) })
			if at == len(changes) {
				continue
			}
			if waited.From = max(waited.From, changes[at].by); a.waitedTooLong(op, waited) {
				late(op, changes[at].by, waited,
					"process %d received the changes of %s only up to revision %d, although later ones had been acknowledged by %s",
					op.Process, key.Key, through, hist.Time(changes[at].by))
			}
		}
	}
	if count == 0 {
		return
	}
	anomaly := record.Anomaly{Kind: record.AnomalyLateNotification, Nodes: []string{first.Node}, Key: first.Key,
		Since: since, Count: count}
	if first.F == history.WatchStream {
		anomaly.At = min(first.Return, since+a.options.maxWait()) // a later fault may have ended the stream
	}
	a.accuse(anomaly, excuse,
		"%d clients that waited for a change were notified too late although the cluster was healthy, the first by %s at %s: %s.",
		count, first.Node, hist.Time(first.Return), how)
}

// waitedTooLong reports whether a watch should have received a change during a time. The fault that ends a stream does
// not excuse its earlier silence.
func (a *availability) waitedTooLong(op *history.Op, waited record.Span) bool {
	limit := a.options.maxWait()
	return a.overdue(excuses.Notify, waited, limit) || op.F == history.WatchStream && waited.Length() > limit &&
		slices.ContainsFunc(a.excuses.Owed(waited, excuses.Notify), func(s record.Span) bool { return a.exceeds(s, limit) })
}

// received returns the revision up to which a watch had received all changes, and when it waited for more. For a stream
// that is the watch which is furthest behind, of those that were not canceled.
func received(op *history.Op) (through uint64, waited record.Span, open bool) {
	if op.Outcome != history.OK || op.F != history.Watch && op.F != history.WatchStream {
		return 0, waited, false
	}
	if op.F == history.Watch {
		return hist.WatchRevision(op), record.Span{To: op.Invoke}, hist.WatchRevision(op) > 0
	}
	request, _ := history.ParseStreamRequest(op.In)
	results := hist.Elements(op.Out)
	for i, messages := range results[:min(len(results), len(request.Starts))] {
		last, canceled := request.Starts[i]-1, false
		for _, message := range hist.Elements(messages) {
			revision, _, _ := hist.ParseChange(message)
			parts := hist.Elements(message)
			last, canceled = max(last, revision), canceled || len(parts) > 0 && parts[0] == history.MessageCompacted
		}
		if !canceled && (!open || uint64(last) < through) {
			through, open = uint64(last), true
		}
	}
	from := op.Invoke + request.Pause
	return through, record.Span{From: from, To: min(op.Return, from+request.Duration)}, open
}

// acknowledged records that a write with this revision or a higher one had been acknowledged by a given time.
type acknowledged struct {
	revision uint64
	by       time.Duration
}

// acknowledgements returns a register's acknowledged writes, sorted by revision. If the response to a write has no
// revision, the revision is taken from a watch that reported the write.
func acknowledgements(ops []*history.Op) (all []acknowledged) {
	revisions := make(map[history.Value]uint64)
	for i := range ops {
		if list, any := ops[i].Out.(history.List); any && ops[i].F == history.Watch {
			for _, change := range list.Elements() {
				revision, value, _ := hist.ParseChange(change)
				revisions[value] = uint64(revision)
			}
		}
	}
	for i := range ops {
		op := ops[i]
		if _, value := hist.Arguments(op); op.F != history.Read && op.F != history.Watch && op.Outcome == history.OK {
			if revision := cmp.Or(op.Revision, revisions[value]); revision > 0 {
				all = append(all, acknowledged{revision, op.Return})
			}
		}
	}
	slices.SortFunc(all, func(a, b acknowledged) int { return cmp.Compare(a.revision, b.revision) })
	for i := len(all) - 2; i >= 0; i-- {
		all[i].by = min(all[i].by, all[i+1].by)
	}
	return all
}
