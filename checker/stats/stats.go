package stats

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Stats summarizes the operations of a run.
type Stats struct {
	Ops        []OpStats `json:"ops"`           // one per operation type that was invoked
	Invoked    int       `json:"invoked"`       // total over all types
	OK         int       `json:"ok"`            // total over all types
	Throughput float64   `json:"ok_per_second"` // over the workload phase
	// Gap is the longest period of the workload phase without a successful operation.
	Gap record.Span `json:"longest_gap_without_ok"`
	// Failures groups the unsuccessful operations by reason, most frequent first.
	Failures []Failures `json:"failures,omitempty"`
	// Resent counts the writes that were sent more than once within a session. Repeated counts those among them for
	// which an earlier attempt had taken effect.
	Resent   int `json:"resent,omitempty"`
	Repeated int `json:"repeated,omitempty"`
}

// Summarise computes the statistics of a run.
func Summarise(evidence record.Evidence) Stats {
	var stats Stats
	var counted Tally
	for i := range evidence.Ops {
		counted.Add(&evidence.Ops[i], evidence.Faults)
	}
	counted.Fill(&stats)
	for _, of := range counted.kinds {
		of.latencies.Reset()
		histograms.Put(of.latencies)
	}
	load := record.LoadPhase(evidence)
	inLoad := 0
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && op.Return >= load.From && op.Return <= load.To {
			inLoad++
		}
	}
	if seconds := load.Length().Seconds(); seconds > 0 {
		stats.Throughput = float64(inLoad) / seconds
	}
	stats.Gap = LongestOutage(evidence.Ops, load)
	return stats
}

// Outages yields the periods within a span between completions of operations of one type that succeeded.
func Outages(ops []history.Op, kind history.F, within record.Span) iter.Seq[record.Span] {
	ends := make([]time.Duration, 0, len(ops)+1)
	for i := range ops {
		op := &ops[i]
		if op.Return > within.From && op.Return < within.To &&
			(kind == hist.AnyKind && op.Outcome == history.OK || kind != hist.AnyKind && hist.KindOf(op) == kind &&
				hist.Succeeded(op)) {
			ends = append(ends, op.Return)
		}
	}
	slices.Sort(ends)
	return func(yield func(record.Span) bool) {
		previous := within.From
		for _, end := range append(ends, within.To) {
			if !yield(record.Span{From: previous, To: end}) {
				return
			}
			previous = end
		}
	}
}

// LongestOutage returns the longest period within a span without a successful operation, or the first of several
// equally long ones.
func LongestOutage(ops []history.Op, within record.Span) record.Span {
	longest := record.Span{From: within.From, To: within.From}
	for gap := range Outages(ops, hist.AnyKind, within) {
		if gap.Length() > longest.Length() {
			longest = gap
		}
	}
	return longest
}

// OpStats holds the statistics of one operation type. Latencies cover only successful operations, and are zero if there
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

// Latencies are recorded between one microsecond and ten minutes, with three significant digits.
const (
	LongestLatency  = 10 * time.Minute
	LatencyDigits   = 3
	ShortestLatency = time.Microsecond
)

// histograms pools the histograms, because they are large and a sweep needs thousands.
var histograms = sync.Pool{New: func() any {
	return hdrhistogram.New(ShortestLatency.Microseconds(), LongestLatency.Microseconds(), LatencyDigits)
}}

// A Tally counts operations as they complete.
type Tally struct {
	kinds            map[history.F]*kind
	resent, repeated int
	failed           reasons
}

type kind struct {
	OpStats
	latencies *hdrhistogram.Histogram
}

// Add adds an operation that has completed or never will. faults are the faults of the run.
func (t *Tally) Add(op *history.Op, faults []record.Fault) {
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
		took := min(max(op.Return-op.Invoke, ShortestLatency), LongestLatency)
		of.Max = max(of.Max, took)
		// RecordValue fails only for a value that is out of range, and this one is clamped.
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

// Fill stores the counts in stats.
func (t *Tally) Fill(stats *Stats) {
	for _, f := range hist.AllOperations() {
		of := t.kinds[f]
		if of == nil {
			continue
		}
		// A histogram reports the upper bound of a bucket, which may exceed the true maximum.
		of.P50 = min(of.Max, time.Duration(of.latencies.ValueAtQuantile(50))*time.Microsecond)
		of.P99 = min(of.Max, time.Duration(of.latencies.ValueAtQuantile(99))*time.Microsecond)
		stats.Ops = append(stats.Ops, of.OpStats)
		stats.Invoked += of.Invoked
		stats.OK += of.OK
	}
	stats.Resent, stats.Repeated = t.resent, t.repeated
	stats.Failures = t.failed.sorted()
}

// Failures counts the operations that did not succeed for one reason.
type Failures struct {
	Error string `json:"error"` // the error's type, or "no answer"
	Count int    `json:"count"`
	// During counts them by the type of the active fault. An operation counts once for each type that overlapped it.
	During map[string]int `json:"during"`
	Calm   int            `json:"calm"` // while no fault was active
}

// noResponse is the reason for an unsuccessful operation that has no error text.
const noResponse = "no answer"

// reasons counts operations that did not succeed, by reason.
type reasons map[string]*Failures

// maxReasons limits the number of distinct reasons, because third-party clients may put arbitrary text in their
// errors.
const maxReasons = 1000

// count adds an operation that did not succeed. faults are the faults of the run.
func (r reasons) count(op *history.Op, faults []record.Fault) {
	reason, _, _ := strings.Cut(op.Error, ":")
	reason = cmp.Or(strings.TrimSpace(reason), noResponse)
	if r[reason] == nil && len(r) >= maxReasons {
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
		end = op.Invoke // its end is unknown, so use only its start
	}
	hit := map[string]bool{}
	for i := range faults {
		fault := &faults[i] // a copy would take most of the time of checking a long run
		if op.Invoke <= fault.Cleared && end >= fault.Begun && fault.Attempt != record.Skipped && !hit[fault.Name] {
			hit[fault.Name] = true
			f.During[fault.Name]++
		}
	}
	if len(hit) == 0 {
		f.Calm++
	}
}

// sorted returns the reasons, most frequent first.
func (r reasons) sorted() (all []Failures) {
	for _, f := range r {
		all = append(all, *f)
	}
	slices.SortFunc(all, func(a, b Failures) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Error, b.Error))
	})
	return all
}
