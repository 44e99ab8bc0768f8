package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/judge/exits"
)

// A Soak judges the windows of a soak together. Only coverage adds up: every [Adverse] reason of a window is a reason
// of the soak. The zero value is a soak without windows.
type Soak struct {
	MaxOutage time.Duration // 0 selects checker.MaxGap

	faults  []*soakFault
	idle    time.Duration // since the last successful operation
	starved time.Duration // the part of idle that nodes lost by waiting for a CPU
}

// A Window is one judged run of a soak.
type Window struct {
	Report checker.Report
	Plan   []record.Plan
	First  bool // it is the first one on its cluster
	Served bool // an operation succeeded
	// Before is the time until its first successful operation, and After is the time since its last one.
	Before, After time.Duration
	// StarvedBefore and StarvedAfter are the parts of those that nodes lost by waiting for a CPU.
	StarvedBefore, StarvedAfter time.Duration
}

// A soakFault sums up one fault type over all windows.
type soakFault struct {
	plan        record.Plan
	coverage    progress.CoverageRow
	skipped     int    // attempts since the last window in which one was not skipped
	mostSkipped int    // the largest such number that an injection followed
	why         string // of the last skipped attempt
}

// Reasons returns the window's reasons that count for the soak. Without faults, there is no coverage to add up.
func (w Window) Reasons() []record.Reason {
	return slices.DeleteFunc(slices.Clone(w.Report.Reasons),
		func(r record.Reason) bool { return len(w.Plan) > 0 && r.Gap == record.GapCoverage })
}

// Add adds the next window, and returns the failures that show only together with the one before it.
func (s *Soak) Add(w Window) []record.Reason {
	for _, p := range w.Plan {
		s.fault(p).plan.Count += p.Count
	}
	for _, row := range w.Report.Coverage.Rows {
		s.fault(record.Plan{Fault: row.Fault, KeepsQuorum: row.KeepsQuorum}).coverage.Add(row)
	}
	for _, count := range w.Report.Faults {
		f := s.fault(record.Plan{Fault: count.Fault, KeepsQuorum: count.KeepsQuorum})
		if f.skipped += count.Skipped; count.Installed+count.Missed+count.Indeterminate > 0 {
			f.mostSkipped, f.skipped = max(f.mostSkipped, f.skipped), 0
		} else if n := len(count.Reasons); n > 0 {
			f.why = count.Reasons[n-1]
		}
	}
	excuse := s.starvationAtBoundary(w)
	reasons := s.outageAtBoundary(w)
	if len(reasons) > 0 && excuse != "" {
		return []record.Reason{{Verdict: record.Inconclusive, Checker: checker.NameAvailability, Doubt: doubt.Starved,
			Text: reasons[0].Text + " However, " + excuse}}
	}
	return reasons
}

// starvationAtBoundary returns why a lack of CPU time may explain an outage that spans the start of a window, or "".
func (s *Soak) starvationAtBoundary(w Window) string {
	if w.First {
		s.starved = 0
	}
	s.starved += w.StarvedBefore
	excuse := record.BlameStarvation(s.starved, s.idle+w.Before, cmp.Or(s.MaxOutage, checker.MaxGap))
	if w.Served {
		s.starved = w.StarvedAfter
	}
	return excuse
}

func (s *Soak) fault(p record.Plan) *soakFault {
	if i := slices.IndexFunc(s.faults, func(f *soakFault) bool { return f.plan.Fault == p.Fault }); i >= 0 {
		return s.faults[i]
	}
	p.Count = 0
	s.faults = append(s.faults, &soakFault{plan: p,
		coverage: progress.CoverageRow{Fault: p.Fault, KeepsQuorum: p.KeepsQuorum}})
	return s.faults[len(s.faults)-1]
}

// outageAtBoundary reports an outage that spans the start of a window. No fault is active then, so none can excuse it.
func (s *Soak) outageAtBoundary(w Window) (reasons []record.Reason) {
	if w.First {
		s.idle = 0
	}
	s.idle += w.Before
	known := slices.ContainsFunc(w.Report.Reasons, func(r record.Reason) bool { return r.Verdict == record.Unavailable })
	if !w.First && !known && s.idle >= cmp.Or(s.MaxOutage, checker.MaxGap) {
		reasons = append(reasons, record.Reason{Verdict: record.Unavailable, Checker: checker.NameAvailability,
			Anomaly: &record.Anomaly{Kind: record.AnomalyOutage}, Text: fmt.Sprintf(
				"No operation succeeded for %s around the beginning of the window, although no fault was active.",
				inSeconds(s.idle))})
	}
	if w.Served {
		s.idle = w.After
	}
	return reasons
}

// Coverage returns the sum of the windows' coverage.
func (s *Soak) Coverage() (rows []progress.CoverageRow) {
	for _, f := range s.faults {
		rows = append(rows, f.coverage)
	}
	return rows
}

// Proven returns the fault types that have taken effect.
func (s *Soak) Proven() []string {
	return s.names(func(f *soakFault) bool { return f.coverage.Windows > 0 })
}

// Uncovered returns the fault types that still have a coverage gap.
func (s *Soak) Uncovered(o checker.Options) []string {
	return s.names(func(f *soakFault) bool { return len(checker.Gaps(f.plan, f.coverage, o)) > 0 })
}

func (s *Soak) names(matches func(*soakFault) bool) (names []string) {
	for _, f := range s.faults {
		if matches(f) {
			names = append(names, f.plan.Fault)
		}
	}
	return names
}

// Conclude returns the reasons that apply to the soak as a whole, if it ends now.
func (s *Soak) Conclude(o checker.Options) (reasons []record.Reason) {
	for _, f := range s.faults {
		for _, gap := range checker.Gaps(f.plan, f.coverage, o) {
			reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage,
				Gap: record.GapCoverage, Text: gap})
		}
		if f.stoppedWorking() {
			reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage,
				Doubt: doubt.NoLongerInjected, Text: fmt.Sprintf("%s had worked before, but its last %d attempts were "+
					"skipped. The last one, at %s.", f.plan.Fault, f.skipped, f.why)})
		}
	}
	return reasons
}

// minSkipped is the number of skipped attempts in a row from which a fault type may have stopped working.
const minSkipped = 5

// stoppedWorking reports whether a fault type has been skipped far more often than while it worked.
func (f *soakFault) stoppedWorking() bool {
	return f.coverage.Windows > 0 && f.skipped >= max(minSkipped, 3*f.mostSkipped)
}

// A Remainder holds what happened to the cluster of a soak outside its windows.
type Remainder struct {
	Findings  []record.Reason   `json:"reasons"` // the runner's own
	Incidents []record.Incident `json:"incidents,omitempty"`
	Rules     exits.Rules       `json:"processes,omitzero"`
}

// Reasons judges the remainder.
func (r Remainder) Reasons() []record.Reason {
	all := slices.Concat(r.Findings, r.Rules.Judge(record.Evidence{Incidents: r.Incidents}).Reasons)
	return slices.DeleteFunc(all, func(r record.Reason) bool { return r.Verdict == record.Pass })
}
