package stats

import (
	"cmp"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// A Failover is an event in a run on endpoints: a fault, a change of the primary or an outage, or several that
// coincided.
type Failover struct {
	At    time.Duration `json:"at_ns"`           // when it began, since the run began
	Fault string        `json:"fault,omitempty"` // empty if coup did not cause it
	// From and To describe the former and the new primary. To is empty if no change was seen.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	// Outage is the longest time without an acknowledged change. Unfinished means that the workload ended first.
	Outage     time.Duration `json:"outage_ns"`
	Unfinished bool          `json:"unfinished,omitempty"`
	// Lost counts the acknowledged changes that the primary lacked afterward, and LostSpan is the time from the first of
	// their acknowledgments to the last.
	Lost     int           `json:"lost_commits"`
	LostSpan time.Duration `json:"lost_span_ns,omitempty"`
	// Counted says how complete Lost is: CountedAll, countedSome or CountedNone.
	Counted string `json:"counted"`
}

// The values of Failover.Counted.
const (
	CountedAll  = "all"
	countedSome = "some" // a later write or a missing read may hide a loss
	CountedNone = "none" // the workload's reads do not identify single changes
)

const (
	// minOutage is the shortest outage that is listed without a fault or a change of the primary.
	minOutage = time.Second
	// noticeTime allows for the delay with which status requests and clients notice the same event.
	noticeTime = time.Second
)

// An event is a Failover and the period in which it took place.
type event struct {
	Failover
	record.Span
}

// Failovers returns the failovers of a run on endpoints, in order, and nil for any other run. model is the data type of
// the workload's objects.
func Failovers(e record.Evidence, model string) (all []Failover) {
	if len(e.Endpoints) == 0 {
		return nil
	}
	events := withOutages(e, withChanges(e, injected(e)))
	lost, counted := lostCommits(e, model)
	acknowledged := make([]record.Span, len(events))
	for _, l := range lost {
		i := blamed(events, l)
		if i < 0 {
			continue
		}
		if events[i].Lost++; events[i].Lost == 1 {
			acknowledged[i] = record.Span{From: l.acknowledged, To: l.acknowledged}
		}
		acknowledged[i].From = min(acknowledged[i].From, l.acknowledged)
		acknowledged[i].To = max(acknowledged[i].To, l.acknowledged)
	}
	for i, ev := range events {
		ev.At, ev.LostSpan, ev.Counted = ev.Span.From, acknowledged[i].Length(), counted
		all = append(all, ev.Failover)
	}
	return all
}

// injected returns an event for each of the user's commands that may have had an effect.
func injected(e record.Evidence) (events []event) {
	for _, f := range e.Faults {
		if f.Custom && f.Attempt != record.Skipped {
			span := record.Span{From: f.Begun, To: f.From}
			if f.Cleared != record.Never {
				span.To = max(span.To, f.Cleared)
			}
			events = append(events, event{Failover{Fault: f.Name}, span})
		}
	}
	return events
}

// withChanges adds each change of the primary to the fault during which it began, or else as an event of its own.
func withChanges(e record.Evidence, events []event) []event {
	for _, c := range e.PrimaryChanges() {
		i := lastIndex(events, func(ev event) bool {
			return ev.Fault != "" && ev.Failover.To == "" && ev.Span.From <= c.To && c.From <= ev.Span.To+noticeTime
		})
		if i < 0 {
			i, events = len(events), append(events, event{Span: c.Span})
		}
		ev := &events[i]
		ev.Failover.From, ev.Failover.To = describePrimary(c.Old, c.New), describePrimary(c.New, c.Old)
		ev.Span.To = max(ev.Span.To, c.To)
	}
	return inOrder(events)
}

// describePrimary names an endpoint and, if the other status is of the same one, what tells their servers apart.
func describePrimary(o, other record.Observation) string {
	switch {
	case o.Node != other.Node:
	case o.Address != other.Address:
		return o.Node + " at " + o.Address
	case o.Server != other.Server:
		return o.Node + " (" + o.Server + ")"
	}
	return o.Node
}

// withOutages gives each event the longest outage that overlaps it, and adds the long outages that overlap none.
func withOutages(e record.Evidence, events []event) []event {
	load, known := record.LoadPhase(e), len(events)
	for _, gap := range writeGaps(e, load) {
		explained := false
		for i := range events[:known] {
			if ev := &events[i]; gap.From <= ev.Span.To && gap.To >= ev.Span.From {
				if explained = true; gap.Length() > ev.Outage {
					ev.Outage, ev.Unfinished = gap.Length(), gap.To == load.To
				}
			}
		}
		if !explained && gap.Length()-e.Stalled(gap) >= minOutage && triedInVain(e, gap) {
			events = append(events, event{Failover{Outage: gap.Length(), Unfinished: gap.To == load.To}, gap})
		}
	}
	return inOrder(events)
}

// writeGaps returns the periods between the acknowledgments of changes, from the first one to the end of the workload.
func writeGaps(e record.Evidence, load record.Span) (gaps []record.Span) {
	var ends []time.Duration
	for i := range e.Ops {
		if op := &e.Ops[i]; op.Outcome == history.OK && op.Return < load.To && hist.IsChange(op) {
			ends = append(ends, op.Return)
		}
	}
	slices.Sort(ends)
	ends = append(ends, load.To)
	for i := 1; i < len(ends); i++ {
		gaps = append(gaps, record.Span{From: ends[i-1], To: ends[i]})
	}
	return gaps
}

// triedInVain reports whether a change that was sent to a writer during a gap failed or had to wait. Otherwise the gap
// only reflects a low rate, or contention.
func triedInVain(e record.Evidence, gap record.Span) bool {
	return slices.ContainsFunc(e.Ops, func(op history.Op) bool {
		if op.Invoke < gap.From || op.Invoke >= gap.To || !hist.IsChange(&op) || e.Reader(op.Asked) {
			return false
		}
		refused := op.Outcome != history.OK && !hist.IsMismatch(op) && op.Error != history.ErrorHeld
		return refused || op.Return-op.Invoke >= minOutage/2
	})
}

// blamed returns the index of the event at which a commit was lost, or -1. That is the first one that had not ended by
// the acknowledgment, or else the last one before it, after which a former primary may still have served.
func blamed(events []event, l loss) int {
	for _, plainOutages := range []bool{false, true} {
		possible := func(ev event) bool {
			return ev.Span.From <= l.noticed && (plainOutages || ev.Fault != "" || ev.Failover.To != "")
		}
		i := slices.IndexFunc(events, func(ev event) bool { return possible(ev) && l.acknowledged <= ev.Span.To })
		if i >= 0 {
			return i
		}
	}
	return lastIndex(events, func(ev event) bool { return ev.Span.From <= l.acknowledged })
}

func lastIndex(events []event, matches func(event) bool) int {
	for i, ev := range slices.Backward(events) {
		if matches(ev) {
			return i
		}
	}
	return -1
}

func inOrder(events []event) []event {
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.Span.From, b.Span.From) })
	return events
}
