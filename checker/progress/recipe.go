package progress

import (
	"fmt"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
)

// A Recipe describes how the steps of a fixed schedule affected clients. If a step causes an outage longer than its
// bound, the verdict is Unavailable.
type Recipe struct {
	Name            string        `json:"name"`
	ElectionTimeout time.Duration `json:"election_timeout_ns"` // 0 if the steps have no bound
	Steps           []Step        `json:"steps"`
}

// A Step holds the measurements for one step of a recipe. They cover the time until the next step begins or the
// workload ends, and so include the step's aftereffects.
type Step struct {
	Name        string        `json:"name"`
	Took        time.Duration `json:"took_ns"`     // time to perform and verify it; 0 if it was never verified
	Unavailable record.Span   `json:"unavailable"` // longest period without a successful operation at any node
	OK          int           `json:"ok"`          // successful operations invoked during the step
	Stalled     time.Duration `json:"stalled_ns"`  // the part of Unavailable in which coup itself was stalled
	Invoked     int           `json:"invoked"`     // all operations invoked during the step
	// P99Before is the 99th percentile latency of the successful operations before the first step.
	P99Before time.Duration `json:"p99_before_ns"`
	P99       time.Duration `json:"p99_ns"` // the same for those invoked during this step
}

// Steps measures the steps of a recipe, each of which is a fault.
func Steps(evidence record.Evidence) []Step {
	load := record.LoadPhase(evidence)
	steps := []Step{}
	var before time.Duration
	for i, f := range evidence.Faults {
		span := record.Span{From: f.Begun, To: load.To}
		if i+1 < len(evidence.Faults) {
			span.To = evidence.Faults[i+1].Begun
		}
		if i == 0 {
			before, _, _ = p99(evidence.Ops, record.Span{From: load.From, To: f.Begun})
		}
		step := Step{Name: f.Name, Unavailable: stats.LongestOutage(evidence.Ops, span), P99Before: before}
		step.Stalled = evidence.Stalled(step.Unavailable)
		if f.Attempt == record.Installed && f.Healing == record.Healed {
			step.Took = f.From - f.Begun + f.Cleared - f.To
		}
		step.P99, step.OK, step.Invoked = p99(evidence.Ops, span)
		steps = append(steps, step)
	}
	return steps
}

// p99 returns the 99th percentile latency of the successful operations invoked within a span, and the numbers of
// successful and of all operations.
func p99(ops []history.Op, within record.Span) (latency time.Duration, ok, invoked int) {
	latencies := hdrhistogram.New(stats.ShortestLatency.Microseconds(), stats.LongestLatency.Microseconds(),
		stats.LatencyDigits)
	for _, op := range ops {
		if op.Invoke < within.From || op.Invoke >= within.To {
			continue
		}
		invoked++
		if op.Outcome == history.OK {
			ok++
			// RecordValue fails only for a value that is out of range, and this one is clamped.
			_ = latencies.RecordValue(min(max(op.Return-op.Invoke, stats.ShortestLatency), stats.LongestLatency).Microseconds())
		}
	}
	return time.Duration(latencies.ValueAtQuantile(99)) * time.Microsecond, ok, invoked
}

// MaxOutage returns the longest outage that a step may cause: two election timeouts.
func (r Recipe) MaxOutage() time.Duration { return 2 * r.ElectionTimeout }

// late reports whether a step's outage exceeded the bound, excluding the time in which coup itself was stalled.
func (r Recipe) late(s Step) bool {
	return r.ElectionTimeout > 0 && s.Unavailable.Length()-s.Stalled > r.MaxOutage()
}

// lateSteps returns a sentence for each step that exceeded the bound.
func lateSteps(r Recipe) (late []string) {
	for _, reason := range SlowSteps(r) {
		late = append(late, reason.Text)
	}
	return late
}

// SlowSteps is like lateSteps, with the anomaly of each step.
func SlowSteps(r Recipe) (reasons []record.Reason) {
	for _, s := range r.Steps {
		if r.late(s) {
			slow := record.Anomaly{Kind: record.AnomalySlowStep, Since: s.Unavailable.From}
			reasons = append(reasons, slow.Reason(record.Unavailable, "%s", r.describeLate(s)))
		}
	}
	return reasons
}

func (r Recipe) describeLate(s Step) string {
	return fmt.Sprintf("During %s, no operation succeeded for %s, starting at %s. The limit is two election timeouts, %v.",
		s.Name, millis(s.Unavailable.Length()), hist.Time(s.Unavailable.From), r.MaxOutage())
}

// Bound returns a sentence that states the bound and whether the steps met it.
func (r Recipe) Bound() string {
	if r.ElectionTimeout == 0 {
		return "No step has a downtime limit, because each one removes the leader."
	}
	word := "No step"
	if late := len(lateSteps(r)); late > 0 {
		word = fmt.Sprintf("%d of %d steps", late, len(r.Steps))
	}
	return fmt.Sprintf("%s caused an outage longer than two election timeouts, %v.", word, r.MaxOutage())
}

// Table returns a header row followed by one row per step.
func (r Recipe) Table() [][]string {
	rows := [][]string{{"step", "took", "longest outage", "coup stalled", "ok", "p99 before", "p99"}}
	for _, s := range r.Steps {
		took, longest := "not done", millis(s.Unavailable.Length())
		if r.ElectionTimeout > 0 && r.late(s) {
			longest += ", TOO LONG"
		}
		if s.Took > 0 {
			took = fmt.Sprintf("%.2fs", s.Took.Seconds())
		}
		rows = append(rows, []string{
			s.Name, took, longest, millis(s.Stalled), fmt.Sprintf("%d/%d", s.OK, s.Invoked), millis(s.P99Before), millis(s.P99),
		})
	}
	return rows
}

func millis(d time.Duration) string {
	if d >= 10*time.Millisecond || d == 0 {
		return fmt.Sprintf("%.0fms", d.Seconds()*1e3)
	}
	return fmt.Sprintf("%.1fms", d.Seconds()*1e3)
}
