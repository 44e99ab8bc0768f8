package record

import (
	"cmp"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/history"
)

// Never is the time of something that did not happen.
const Never = history.Never

// Evidence is everything that a run recorded. All times are relative to the start of the run.
type Evidence struct {
	Ops          []history.Op // in order of invocation; see InOrder
	Faults       []Fault      // in order of start time
	Plan         []Plan       // one per planned fault type
	Observations []Observation
	Incidents    []Incident // in the order in which they were noticed
	Timeline     Timeline
	Endpoints    []Endpoint // empty unless the nodes are endpoints
	// FirstStart holds the faults that hit the first start. They hit clusters that were discarded or that no client had
	// used, so they count toward no coverage.
	FirstStart []Fault
	Looks      []Look // reads of data that earlier runs left on the same nodes
	// Actions is the result of checking the nodes' action logs, or nil if they kept none.
	Actions *Finding
	// Stalls are the periods in which coup's own process got no CPU time, as on an overloaded machine. What clients
	// observed then says little about the nodes.
	Stalls []Span
	// Starved are the periods that a node on this machine lost by waiting for a CPU. Unlike stalls, they are subtracted
	// from no delay, and so cannot lead to a pass; see [StarvationExcuse].
	Starved []Span
	Jumps   []Jump // jumps of the machine's clock
	// Findings are problems that the runner detected and that no other record shows, such as a node crash or an
	// interrupt.
	Findings []Reason
	// Problems describes harness errors, one sentence each. If there are any, the record cannot be trusted.
	Problems []string
	// Damage describes parts of the record that a killed run left truncated or that were lost later, one sentence each.
	Damage []string
	// Changed describes files that were modified after the run, one sentence each.
	Changed []string
	// UnderWay is true if the run is still in progress.
	UnderWay bool
	// Scope holds the parts of the verdict's scope that the other evidence does not show: Background, Skipped, Notes,
	// Injected for the faults that hit a first start, and the sizes to which clients padded values: MinValueSize for all
	// of them, MaxValueSize for the largest.
	Scope Scope

	split []hist.KeyIndex // cache of Ops grouped by key; may be nil
}

// WithKeyCache returns e with its operations already grouped by key, so that several checkers can share that work.
// Use [WithOps] to change the operations of the result.
func WithKeyCache(e Evidence) Evidence {
	e.split = hist.IndexByKey(e.Ops)
	return e
}

// InOrder returns e with its operations in order of invocation, in which the checkers search them by time. Those of a
// recorded history already are.
func InOrder(e Evidence) Evidence {
	for i := 1; i < len(e.Ops); i++ {
		if e.Ops[i].Invoke < e.Ops[i-1].Invoke {
			byInvocation := func(a, b history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) }
			return WithOps(e, slices.SortedStableFunc(slices.Values(e.Ops), byInvocation))
		}
	}
	return e
}

// WithOps returns e with other operations.
func WithOps(e Evidence, ops []history.Op) Evidence {
	e.Ops, e.split = ops, nil
	return e
}

// Keys returns the operations grouped by key.
func Keys(e Evidence) []hist.KeyIndex {
	if e.split != nil {
		return e.split
	}
	return hist.IndexByKey(e.Ops)
}

// Complete reports whether the record is complete. An incomplete record may lack a required success or the healing of a
// fault.
func (e Evidence) Complete() bool { return e.Timeline.End > 0 && len(e.Damage) == 0 }

// KnowsEnd reports whether a fault certainly lasted until f.To. Healing is recorded only once it has finished, so in an
// incomplete record, a fault without that event may have ended at any time.
func (e Evidence) KnowsEnd(f Fault) bool { return f.Healing != Unhealed || e.Complete() }

// HealedAt returns the time by which the workload had ended and the last fault was healed. Healing may outlast the
// workload.
func (e Evidence) HealedAt() time.Duration {
	healed := e.Timeline.Quiet
	for _, f := range e.Faults {
		if f.Attempt != Skipped && f.Cleared != Never {
			healed = max(healed, f.Cleared)
		}
	}
	return healed
}

// Stalled returns how long coup itself was stalled within a span.
func (e Evidence) Stalled(within Span) time.Duration { return Overlap(e.Stalls, within) }

// Overlap returns how much of some spans is within another.
func Overlap(spans []Span, within Span) (sum time.Duration) {
	for _, s := range spans {
		sum += max(0, min(s.To, within.To)-max(s.From, within.From))
	}
	return sum
}

// A Span is an interval of time within a run.
type Span struct {
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns"`
}

// Length returns the duration of the span.
func (s Span) Length() time.Duration { return s.To - s.From }

// A Timeline holds the start time of each phase of a run. Zero means that the phase was never reached.
type Timeline struct {
	// Formed is when the faults of the first start were over, and left the cluster that the history describes. It is 0 if
	// there were none.
	Formed time.Duration `json:"formed,omitempty"`
	Load   time.Duration `json:"load"`  // the workload starts, with a warm-up before the first fault
	Quiet  time.Duration `json:"quiet"` // the workload has ended and all faults are healed
	// Again is when clients resumed, to continue until each operation type had worked since the last fault. It is 0 if
	// they did not.
	Again time.Duration `json:"again,omitempty"`
	Final time.Duration `json:"final"` // the final reads start
	End   time.Duration `json:"end"`
	// Baseline is when the health probe had measured how reliable the cluster is. It is 0 without a probe.
	Baseline time.Duration `json:"baseline,omitempty"`
	// Interrupted is true if an interrupt or a violation ended the run, so its last phase may not have had enough time.
	Interrupted bool `json:"interrupted,omitempty"`
}

// LoadPhase returns the span of the workload phase. If the run ended during that phase, the span ends with the last
// event.
func LoadPhase(evidence Evidence) Span {
	load := Span{From: evidence.Timeline.Load, To: evidence.Timeline.Quiet}
	if load.To <= 0 {
		load.To = hist.LastEvent(evidence.Ops)
	}
	load.To = max(load.From, load.To)
	return load
}
