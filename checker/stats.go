package checker

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"coup/history"
)

// Stats are the figures of a run.
type Stats struct {
	Ops        []OpStats `json:"ops"`           // of each kind of operation that was invoked
	Invoked    int       `json:"invoked"`       // of all kinds
	OK         int       `json:"ok"`            // of all kinds
	Throughput float64   `json:"ok_per_second"` // over the workload phase
	// Gap is the longest time in the workload phase without an ok.
	Gap Span `json:"longest_gap_without_ok"`
	// Failures says why operations did not succeed, the most frequent reason first.
	Failures []Failures `json:"failures,omitempty"`
	// Resent are the changes that were sent more than once, in sessions; Repeated those of them of which an earlier
	// attempt had taken effect.
	Resent   int `json:"resent,omitempty"`
	Repeated int `json:"repeated,omitempty"`
}

// Summarise makes the figures.
func Summarise(evidence Evidence) Stats {
	var stats Stats
	var counted tally
	for i := range evidence.Ops {
		counted.count(&evidence.Ops[i], evidence.Faults)
	}
	counted.fill(&stats)
	for _, of := range counted.kinds {
		of.latencies.Reset()
		histograms.Put(of.latencies)
	}
	load := loadPhase(evidence)
	inLoad := 0
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && op.Return >= load.From && op.Return <= load.To {
			inLoad++
		}
	}
	if seconds := load.Length().Seconds(); seconds > 0 {
		stats.Throughput = float64(inLoad) / seconds
	}
	stats.Gap = longestGap(evidence.Ops, load)
	return stats
}

// loadPhase is the workload phase, as far as it came.
func loadPhase(evidence Evidence) Span {
	load := Span{From: evidence.Timeline.Load, To: lastHeard(evidence.Ops)}
	if evidence.Timeline.Quiet > 0 {
		load.To = evidence.Timeline.Quiet
	}
	load.To = max(load.From, load.To)
	return load
}

// lastHeard is the time of the last event of the history.
func lastHeard(ops []history.Op) time.Duration {
	var last time.Duration
	for _, op := range ops {
		last = max(last, op.Invoke)
		if op.Return != history.Never {
			last = max(last, op.Return)
		}
	}
	return last
}

// gaps are the stretches within a span in which no operation of a kind ended that worked; of all kinds, none that was
// ok.
func gaps(ops []history.Op, kind history.F, within Span) (all []Span) {
	var ends []time.Duration
	for i := range ops {
		op := &ops[i]
		if op.Return > within.From && op.Return < within.To &&
			(kind == anyKind && op.Outcome == history.OK || kind != anyKind && kindOf(op) == kind && worked(op)) {
			ends = append(ends, op.Return)
		}
	}
	slices.Sort(ends)
	previous := within.From
	for _, end := range append(ends, within.To) {
		all = append(all, Span{From: previous, To: end})
		previous = end
	}
	return all
}

// longestGap is the longest of them, and the first of several.
func longestGap(ops []history.Op, within Span) Span {
	longest := Span{From: within.From, To: within.From}
	for _, gap := range gaps(ops, anyKind, within) {
		if gap.Length() > longest.Length() {
			longest = gap
		}
	}
	return longest
}

// OpStats are the figures of one kind of operation. Latencies are of the ok ones; zero when there
// are none.
type OpStats struct {
	F       history.F     `json:"f"`
	Invoked int           `json:"invoked"`
	OK      int           `json:"ok"`
	Fail    int           `json:"fail"`
	Info    int           `json:"info"`
	P50     time.Duration `json:"p50_ns"`
	P99     time.Duration `json:"p99_ns"`
	Max     time.Duration `json:"max_ns"`
}

// Latencies are kept from a microsecond to ten minutes, to three digits.
const (
	longestLatency  = 10 * time.Minute
	latencyDigits   = 3
	shortestLatency = time.Microsecond
)

// histograms are used again: they are large, and a sweep needs thousands.
var histograms = sync.Pool{New: func() any {
	return hdrhistogram.New(shortestLatency.Microseconds(), longestLatency.Microseconds(), latencyDigits)
}}

// tally counts operations as they end.
type tally struct {
	kinds            map[history.F]*kind
	resent, repeated int
	failed           reasons
}

type kind struct {
	OpStats
	latencies *hdrhistogram.Histogram
}

// count takes in an operation that has ended, or never will, with the faults of the run.
func (t *tally) count(op *history.Op, faults []Fault) {
	of := t.kinds[op.F]
	if of == nil {
		of = &kind{OpStats{F: op.F}, histograms.Get().(*hdrhistogram.Histogram)}
		if t.kinds == nil {
			t.kinds, t.failed = make(map[history.F]*kind), make(reasons)
		}
		t.kinds[op.F] = of
	}
	of.Invoked++
	switch op.Outcome {
	case history.OK:
		of.OK++
		took := min(max(op.Return-op.Invoke, shortestLatency), longestLatency)
		of.Max = max(of.Max, took)
		// In range, so the only error there is cannot come.
		_ = of.latencies.RecordValue(took.Microseconds())
	case history.Fail:
		of.Fail++
	default:
		of.Info++
	}
	if op.Outcome != history.OK {
		t.failed.count(op, faults)
	}
	if op.Attempts > 1 {
		t.resent++
	}
	if op.Repeated {
		t.repeated++
	}
}

// fill enters what was counted.
func (t *tally) fill(stats *Stats) {
	for _, f := range allOperations() {
		of := t.kinds[f]
		if of == nil {
			continue
		}
		// Those of a histogram are the ends of its bars.
		of.P50 = min(of.Max, time.Duration(of.latencies.ValueAtQuantile(50))*time.Microsecond)
		of.P99 = min(of.Max, time.Duration(of.latencies.ValueAtQuantile(99))*time.Microsecond)
		stats.Ops = append(stats.Ops, of.OpStats)
		stats.Invoked += of.Invoked
		stats.OK += of.OK
	}
	stats.Resent, stats.Repeated = t.resent, t.repeated
	stats.Failures = t.failed.sorted()
}

// Failures are the operations that did not succeed for one reason.
type Failures struct {
	Error string `json:"error"` // its type, or that there was no answer
	Count int    `json:"count"`
	// by the kind of fault that was in force; each operation counts under every one that hit it
	During map[string]int `json:"during"`
	Calm   int            `json:"calm"` // while no fault was in force
}

// unanswered is why an operation did not succeed of which nothing more was heard.
const unanswered = "no answer"

// reasons counts operations that did not succeed, by reason.
type reasons map[string]*Failures

// mostReasonsCounted bounds the reasons that are told apart: others may put anything into their errors.
const mostReasonsCounted = 1000

// count takes in an operation that did not succeed, with the faults that were in force during the run.
func (r reasons) count(op *history.Op, faults []Fault) {
	reason, _, _ := strings.Cut(op.Error, ":")
	reason = cmp.Or(strings.TrimSpace(reason), unanswered)
	if r[reason] == nil && len(r) >= mostReasonsCounted {
		reason = "other reasons"
	}
	f := r[reason]
	if f == nil {
		f = &Failures{Error: reason, During: map[string]int{}}
		r[reason] = f
	}
	f.Count++
	if len(faults) == 0 {
		f.Calm++
		return
	}
	end := op.Return
	if end == history.Never {
		end = op.Invoke // when it ended is not known, but that it began then
	}
	hit := map[string]bool{}
	for _, fault := range faults {
		if fault.Attempt != Skipped && op.Invoke <= fault.Cleared && end >= fault.Begun && !hit[fault.Name] {
			hit[fault.Name] = true
			f.During[fault.Name]++
		}
	}
	if len(hit) == 0 {
		f.Calm++
	}
}

// sorted are the reasons, the most frequent first.
func (r reasons) sorted() (all []Failures) {
	for _, f := range r {
		all = append(all, *f)
	}
	slices.SortFunc(all, func(a, b Failures) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Error, b.Error))
	})
	return all
}
