package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// reconnectTime is how long after a fault a client may still be blocked on a connection that the fault broke.
const reconnectTime = 2 * time.Second

// lateNotifications returns a sentence about watchers that were notified of a change too late, although neither a fault
// nor a stall explains the delay. It returns "" if there were none.
func lateNotifications(evidence record.Evidence, options Options) string {
	var first *history.Op
	var how string
	count := 0
	late := func(op *history.Op, format string, arguments ...any) {
		if count++; first == nil || op.Return < first.Return {
			first, how = op, fmt.Sprintf(format, arguments...)
		}
	}
	for _, key := range record.Keys(evidence) {
		var changes []acknowledged
		for i := range key.Ops {
			op := &key.Ops[i]
			if strings.HasPrefix(op.Error, history.ErrorLate) {
				waited := record.Span{From: op.Invoke, To: op.Return}
				exposed := record.Span{From: waited.From - reconnectTime, To: waited.To}
				if len(record.ActiveDuring(evidence.Faults, exposed)) == 0 && record.StallExcuse(evidence, waited) == "" {
					late(op, "%s", strings.TrimPrefix(op.Error, history.ErrorLate+": "))
				}
			}
			if op.F != history.Watch || op.Outcome != history.OK || hist.WatchRevision(op) == 0 {
				continue
			}
			if changes == nil {
				changes = acknowledgements(key.Ops)
			}
			at, _ := slices.BinarySearchFunc(changes, hist.WatchRevision(op)+1,
				func(c acknowledged, revision uint64) int { return cmp.Compare(c.revision, revision) })
			if at == len(changes) {
				continue
			}
			since := max(changes[at].by, reconnectedBy(evidence.Faults, op.Invoke))
			owed := record.Span{From: faultFreeSince(evidence, since, op.Invoke, options), To: op.Invoke}
			if owed.Length()-evidence.Stalled(owed) > options.maxWait() {
				late(op, "process %d received the changes of %s only up to revision %d, although later ones had been acknowledged by %s",
					op.Process, key.Key, hist.WatchRevision(op), hist.Time(changes[at].by))
			}
		}
	}
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(
		"%d clients that waited for a change were notified too late although the cluster was healthy, the first by %s at %s: %s.",
		count, first.Node, hist.Time(first.Return), how)
}

// maxBackoff is the longest time for which TCP waits between two retransmissions.
const maxBackoff = 2 * time.Minute

// reconnectedBy returns when the connections between nodes work again after the partitions before a time. TCP doubles
// its wait at each retransmission, so a partition may keep a connection silent for as long again as it lasted.
func reconnectedBy(faults []record.Fault, before time.Duration) (at time.Duration) {
	for _, f := range record.ActiveDuring(faults, record.Span{From: before - 2*maxBackoff, To: before}) {
		if len(f.Cut) > 0 && f.Cleared != record.Never {
			at = max(at, f.Cleared+min(f.Cleared-f.Begun, maxBackoff))
		}
	}
	return at
}

// faultFreeSince returns the start of the fault-free period that ends at until, but no time earlier than from.
func faultFreeSince(e record.Evidence, from, until time.Duration, options Options) time.Duration {
	if options.Troubled {
		from = max(from, cmp.Or(e.Timeline.Again, e.Timeline.Final, record.Never))
	}
	for _, f := range record.ActiveDuring(e.Faults, record.Span{From: from, To: until}) {
		from = max(from, f.Cleared)
	}
	return min(from, until)
}

// acknowledged records that a write with this revision or a higher one had been acknowledged by a given time.
type acknowledged struct {
	revision uint64
	by       time.Duration
}

// acknowledgements returns a register's acknowledged writes, sorted by revision. If the response to a write has no
// revision, the revision is taken from a watch that reported the write.
func acknowledgements(ops []history.Op) (all []acknowledged) {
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
		op := &ops[i]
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
