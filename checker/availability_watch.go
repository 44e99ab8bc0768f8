package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/history"
)

// settles is how long after a fault a client may still be blocked on a connection that the fault broke.
const settles = 2 * time.Second

// patience returns how long clients may have to wait for a healthy cluster.
func (o Options) patience() time.Duration { return cmp.Or(o.Failover, 5*time.Second) }

// toldLate returns a sentence about watchers that were notified of a change too late, although neither a fault nor a
// stall explains the delay. It returns "" if there were none.
func toldLate(evidence Evidence, options Options) string {
	var first *history.Op
	var how string
	count := 0
	late := func(op *history.Op, format string, arguments ...any) {
		if count++; first == nil || op.Return < first.Return {
			first, how = op, fmt.Sprintf(format, arguments...)
		}
	}
	for _, key := range evidence.keys() {
		var changes []acknowledged
		for i := range key.ops {
			op := &key.ops[i]
			if strings.HasPrefix(op.Error, history.ErrorLate) {
				waited := Span{op.Invoke, op.Return}
				if len(during(evidence.Faults, Span{waited.From - settles, waited.To})) == 0 && evidence.excuse(waited) == "" {
					late(op, "%s", strings.TrimPrefix(op.Error, history.ErrorLate+": "))
				}
			}
			if op.F != history.Watch || op.Outcome != history.OK || covers(op) == 0 {
				continue
			}
			if changes == nil {
				changes = acknowledgements(key.ops)
			}
			at, _ := slices.BinarySearchFunc(changes, covers(op)+1,
				func(c acknowledged, revision uint64) int { return cmp.Compare(c.revision, revision) })
			if at == len(changes) {
				continue
			}
			owed := Span{evidence.wholeSince(changes[at].by, op.Invoke, options), op.Invoke}
			if owed.Length()-evidence.stalled(owed) > options.patience() {
				late(op, "it told process %d of changes of %s up to revision %d only, and later ones had been acknowledged by %s",
					op.Process, key.key, covers(op), clock(changes[at].by))
			}
		}
	}
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(
		"%d clients that waited for a change were notified too late although the cluster was healthy, the first by %s at %s: %s.",
		count, first.Node, clock(first.Return), how)
}

// wholeSince returns the start of the fault-free period that ends at until, but no time earlier than from.
func (e Evidence) wholeSince(from, until time.Duration, options Options) time.Duration {
	if options.Troubled {
		from = max(from, cmp.Or(e.Timeline.Again, e.Timeline.Final, Never))
	}
	for _, f := range during(e.Faults, Span{from, until}) {
		from = max(from, f.Cleared)
	}
	return min(from, until)
}

// covers returns the highest revision that a watch reported or scanned up to, or 0 if it gives none.
func covers(op *history.Op) uint64 {
	last := op.Revision
	if list, any := op.Out.(history.List); any && last == 0 {
		for _, change := range list.Elements() {
			revision, _, _ := toldChange(change)
			last = max(last, uint64(revision))
		}
	}
	return last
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
				revision, value, _ := toldChange(change)
				revisions[value] = uint64(revision)
			}
		}
	}
	for i := range ops {
		op := &ops[i]
		if _, value := changes(op); op.F != history.Read && op.F != history.Watch && op.Outcome == history.OK {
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
