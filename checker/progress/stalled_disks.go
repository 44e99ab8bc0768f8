package progress

import (
	"fmt"
	"strings"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// describeStalledDisks returns a note if the cluster waited for one stalled disk until the fault was healed, in a run
// that did not require progress then. It describes the longest such outage.
func describeStalledDisks(e record.Evidence, options Options) []string {
	mayBlock := map[string]bool{}
	for _, plan := range e.Plan {
		mayBlock[plan.Fault] = plan.MayBlock
	}
	var longest record.Span
	var cause record.Fault
	for _, f := range e.Faults {
		if !mayBlock[f.Name] || f.Attempt != record.Installed {
			continue
		}
		gap := lastWriteOutage(e.Ops, record.Span{From: f.From, To: min(f.To, record.LoadPhase(e).To)})
		if gap.Length() >= max(minStall, options.Failover) && gap.Length() > longest.Length() &&
			record.StallExcuse(e, gap) == "" {
			longest, cause = gap, f
		}
	}
	if longest.Length() == 0 {
		return nil
	}
	name := cause.Name
	return []string{fmt.Sprintf("The cluster waited for a stalled disk: while %s blocked %s, no write succeeded from %s "+
		"until the disk resumed at %s, although a majority was healthy. To require progress, use --faults default,%s, "+
		"or declare survives_disk_stall.", name, strings.Join(cause.Targets, " "), hist.Time(longest.From),
		hist.Time(longest.To), name)}
}

// lastWriteOutage returns the part of a window after the last change that succeeded in it. The span is empty if clients
// attempted no change in that part.
func lastWriteOutage(ops []history.Op, window record.Span) record.Span {
	gap, attempted := window, window.From
	for i := range ops {
		op := &ops[i]
		if !hist.IsChange(op) || op.Invoke > window.To {
			continue
		}
		attempted = max(attempted, op.Invoke)
		if op.Outcome == history.OK && op.Return <= window.To {
			gap.From = max(gap.From, op.Return)
		}
	}
	if attempted <= gap.From {
		return record.Span{}
	}
	return gap
}
