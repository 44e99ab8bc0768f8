package checker

import (
	"fmt"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"coup/history"
)

// Recipe is what the steps of a fixed schedule did to those who were served meanwhile. A step that keeps them
// waiting beyond its bound makes the verdict unavailable.
type Recipe struct {
	Name            string        `json:"name"`
	ElectionTimeout time.Duration `json:"election_timeout_ns"` // 0 where no step is held to it
	Steps           []Step        `json:"steps"`
}

// Step is one step of a recipe. It lasts from its beginning to that of the next, or to the end of the workload, so that
// what follows from it counts as well.
type Step struct {
	Name        string        `json:"name"`
	Took        time.Duration `json:"took_ns"`     // what was done for it, proofs included; 0 where it was never proven
	Unavailable Span          `json:"unavailable"` // the longest time in which no operation completed ok, at any node
	OK          int           `json:"ok"`          // operations begun in it
	Stalled     time.Duration `json:"stalled_ns"`  // of Unavailable, the suite itself got no processor
	Invoked     int           `json:"invoked"`     // likewise, of any outcome
	// of the ok operations from the beginning of the workload to the first step
	P99Before time.Duration `json:"p99_before_ns"`
	P99       time.Duration `json:"p99_ns"` // of the ok operations begun in it
}

// Steps measures the steps of a recipe, each of which is a fault.
func Steps(evidence Evidence) []Step {
	load := loadPhase(evidence)
	steps := []Step{}
	var before time.Duration
	for i, f := range evidence.Faults {
		span := Span{From: f.Begun, To: load.To}
		if i+1 < len(evidence.Faults) {
			span.To = evidence.Faults[i+1].Begun
		}
		if i == 0 {
			before, _, _ = p99(evidence.Ops, Span{From: load.From, To: f.Begun})
		}
		step := Step{Name: f.Name, Unavailable: longestGap(evidence.Ops, span), P99Before: before}
		step.Stalled = evidence.stalled(step.Unavailable)
		if f.Attempt == Installed && f.Healing == Healed {
			step.Took = f.From - f.Begun + f.Cleared - f.To
		}
		step.P99, step.OK, step.Invoked = p99(evidence.Ops, span)
		steps = append(steps, step)
	}
	return steps
}

// p99 is the latency below which 99 in 100 ok operations were that were begun in a span.
func p99(ops []history.Op, within Span) (latency time.Duration, ok, invoked int) {
	latencies := hdrhistogram.New(shortestLatency.Microseconds(), longestLatency.Microseconds(), latencyDigits)
	for _, op := range ops {
		if op.Invoke < within.From || op.Invoke >= within.To {
			continue
		}
		invoked++
		if op.Outcome == history.OK {
			ok++
			// In range, so the only error there is cannot come.
			_ = latencies.RecordValue(min(max(op.Return-op.Invoke, shortestLatency), longestLatency).Microseconds())
		}
	}
	return time.Duration(latencies.ValueAtQuantile(99)) * time.Microsecond, ok, invoked
}

// most is how long a step may leave clients without an answer: two election time-outs.
func (r Recipe) most() time.Duration { return 2 * r.ElectionTimeout }

// late reports whether a step left clients unserved for longer than that, not counting the time in which the suite
// itself stood still.
func (r Recipe) late(s Step) bool {
	return r.ElectionTimeout > 0 && s.Unavailable.Length()-s.Stalled > r.most()
}

// broken are the steps that were late, as sentences.
func (r Recipe) broken() (late []string) {
	for _, s := range r.Steps {
		if r.late(s) {
			late = append(late, fmt.Sprintf("%s left clients without an ok for %s, from %s on; two election time-outs are %v.",
				s.Name, millis(s.Unavailable.Length()), clock(s.Unavailable.From), r.most()))
		}
	}
	return late
}

// Bound says in a sentence what the steps are held to, and whether they keep to it.
func (r Recipe) Bound() string {
	if r.ElectionTimeout == 0 {
		return "No step is held to a bound: each takes the leader away."
	}
	word := "No step"
	if late := len(r.broken()); late > 0 {
		word = fmt.Sprintf("%d of %d steps", late, len(r.Steps))
	}
	return fmt.Sprintf("%s left clients without an ok for more than two election time-outs, %v.", word, r.most())
}

// Table shows the steps, the heading first.
func (r Recipe) Table() [][]string {
	rows := [][]string{{"step", "took", "longest without an ok", "suite stood still", "ok", "p99 before", "p99"}}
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
