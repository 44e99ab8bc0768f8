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

// WindowProgress counts the operations that began during one injection of a fault. Coverage adds up all injections of a
// fault type; this is what keeps a good injection from hiding one under which the cluster stopped. The zero value is
// ready for use.
type WindowProgress struct{ changes, reads Tried }

// Take counts an operation. within reports whether it also ended while the fault was active.
func (p *WindowProgress) Take(op *history.Op, within bool) {
	if hist.IsChange(op) {
		p.changes.count(op, within && op.Outcome == history.OK)
	} else {
		p.reads.count(op, within && hist.Worked(op))
	}
}

// Recovered reports whether a change has succeeded, and so has a read unless clients have tried only a few.
func (p *WindowProgress) Recovered() bool { return p.changes.Worked > 0 && p.lacks() == "" }

// lacks names the operations of which none succeeded although clients tried; it returns "" if there are none.
func (p *WindowProgress) lacks() string {
	switch {
	case p.changes.Asked > 0 && p.changes.Worked == 0:
		return fmt.Sprintf("None of %d changes", p.changes.Asked)
	case p.reads.Asked >= minSample && p.reads.Worked == 0:
		return fmt.Sprintf("None of %d reads", p.reads.Asked)
	}
	return ""
}

// servingBefore is how long before a fault a change must have succeeded for the fault to be the cause of an outage.
const servingBefore = 2 * time.Second

// UnprovenRecoveries describes each injection that left a healthy quorum, stopped the cluster, and was healed before
// the cluster recovered. The outage may be too short to prove unavailability, but recovery from that fault is unproven.
//
// Only an equivalent injection under which the cluster made progress makes up for it: one of the same class that hit
// the same nodes, or that hit the leader if this one did. A stall of coup excuses it, unless stalls were common.
func UnprovenRecoveries(e record.Evidence, options Options) (gaps []string) {
	excuses := options.excuses(e)
	healthy, end := healthySpans(excuses), record.LoadPhase(e).To
	stopped := map[int]string{} // by index in e.Faults
	var recovered []record.Fault
	throttled := OftenStalled(e)
	for i, f := range e.Faults {
		w := record.Span{From: f.From, To: min(f.To, end)}
		if f.Attempt != record.Installed || !excuses.KeepsQuorum(f) || w.Length() <= 0 {
			continue
		}
		var progress WindowProgress
		for _, op := range hist.Pointers(hist.InvokedBetween(e.Ops, w.From, w.To)) {
			progress.Take(op, op.Return <= w.To)
		}
		required := windowsRequiringProgress([]window{{from: w.From, to: w.To}}, healthy, e.Faults) > 0 &&
			slices.ContainsFunc(healthy, func(s record.Span) bool { return s.From < w.To && w.To <= s.To })
		switch {
		case progress.Recovered():
			recovered = append(recovered, f)
		case !throttled && record.StallExcuse(e, w) != "":
		case progress.lacks() != "" && !f.Brief && required && servedBefore(e.Ops, f):
			stopped[i] = fmt.Sprintf("%s succeeded from %s to %s while %s was active on %s, although a quorum was healthy. "+
				"The run does not show that the cluster recovers from this; use a longer --window, or --overtime.",
				progress.lacks(), hist.Time(w.From), hist.Time(w.To), f.Name, strings.Join(f.Targets, " "))
		}
	}
	for i, f := range e.Faults {
		if stopped[i] != "" && !slices.ContainsFunc(recovered, func(other record.Fault) bool {
			return equivalent(e, f,
				other)
		}) {
			gaps = append(gaps, stopped[i])
		}
	}
	return gaps
}

// equivalent reports whether progress under other shows that the cluster can make progress under f.
func equivalent(e record.Evidence, f, other record.Fault) bool {
	if f.Name != other.Name && (f.Class == "" || f.Class != other.Class) {
		return false
	}
	spared := func(node string) bool { return !slices.Contains(other.Targets, node) }
	return !slices.ContainsFunc(f.Targets, spared) || f.Of == other.Of && hitLeader(e, f) && hitLeader(e, other)
}

// hitLeader reports whether a target of f had last reported that it was the leader when f began.
func hitLeader(e record.Evidence, f record.Fault) bool {
	leads := map[string]bool{}
	for _, o := range e.Observations {
		if o.Time <= f.Begun && o.Error == "" {
			leads[o.Node] = o.Role == "leader"
		}
	}
	return slices.ContainsFunc(f.Targets, func(node string) bool { return leads[node] })
}

// servedBefore reports whether a change succeeded shortly before a fault.
func servedBefore(ops []history.Op, f record.Fault) bool {
	for _, op := range slices.Backward(hist.InvokedUntil(ops, f.From)) {
		if op.Outcome == history.OK && op.Return <= f.From && op.Return >= f.Begun-servingBefore && hist.IsChange(&op) {
			return true
		}
	}
	return false
}
