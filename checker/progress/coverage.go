package progress

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// Coverage describes how much work clients did while faults were active.
type Coverage struct {
	Rows  []CoverageRow `json:"rows"`  // one per fault type, in the order of the plan
	Calm  CoverageRow   `json:"calm"`  // operations outside all fault windows
	Holes []string      `json:"holes"` // coverage gaps, one sentence each
}

// A CoverageRow counts the operations within the windows of one fault type. A window starts when the fault is verified
// to be active, and ends when its healing begins.
type CoverageRow struct {
	Fault       string `json:"fault,omitempty"`
	KeepsQuorum bool   `json:"keeps_quorum,omitempty"`
	Windows     int    `json:"windows"`
	// Held is, for an optional fault type, the number of windows that were meant to let clients work in them.
	Held int `json:"held_windows,omitempty"`
	// Owed is the number of windows in which operations were required to succeed, given the other active faults.
	Owed    int           `json:"owed_windows"`
	InForce time.Duration `json:"in_force_ns"`
	Read    Count         `json:"read"`
	Write   Count         `json:"write"`
	CAS     Count         `json:"cas"`
	// Others holds the counts of all other operation types.
	Others  map[history.F]*Count `json:"others,omitempty"`
	OKAfter int                  `json:"ok_after"` // successes invoked between its healing and its next injection
	// Under and After count, by operation type, the work during and after the fault. They are nil for a run that
	// ended early.
	Under Tries                `json:"under,omitempty"`
	After Tries                `json:"after,omitempty"`
	Joint *record.JointChanges `json:"joint,omitempty"`
}

// A Count holds the number of operations invoked within a window, and how many of them also completed successfully
// within it.
type Count struct {
	Invoked int `json:"invoked"`
	OK      int `json:"ok"`
}

// Of returns the count for one operation type, creating it if necessary.
func (r *CoverageRow) Of(f history.F) *Count {
	switch f {
	case history.Read:
		return &r.Read
	case history.Write:
		return &r.Write
	case history.CAS:
		return &r.CAS
	}
	if r.Others[f] == nil {
		if r.Others == nil {
			r.Others = make(map[history.F]*Count)
		}
		r.Others[f] = new(Count)
	}
	return r.Others[f]
}

// under returns the counts for one operation type while the fault was active.
func (r *CoverageRow) under(kind history.F) Tried {
	if r.Under == nil {
		return Tried{Asked: r.Of(kind).Invoked, Worked: r.Of(kind).OK}
	}
	return r.Under.of(kind)
}

// Kinds returns the operation types for which the row has counts, in the order in which tables show them.
func (r *CoverageRow) Kinds() []history.F {
	if len(r.Others) == 0 {
		return hist.RegisterOperations
	}
	return slices.DeleteFunc(hist.AllOperations(), func(f history.F) bool {
		if f.OfRegister() {
			return r.Of(f).Invoked == 0
		}
		return r.Others[f] == nil
	})
}

// A window is one period in which a fault was active. again is when the next injection of its type began.
type window struct{ from, to, cleared, again time.Duration }

// Cover counts the operations during and after each fault type, and reports these coverage gaps:
//
//   - Too few operations succeeded before the first fault.
//   - A planned fault type was never verified to be active, or one of its injections could not be verified. The latter
//     is excused if the machine was stalled.
//   - Fewer than Options.MinOps operations of some type worked during a fault type that leaves a quorum.
//   - Fewer than MinOps operations of some type were invoked during a fault type that leaves no quorum. This weaker
//     rule also applies if other faults removed the quorum in all of the type's windows.
//   - Fewer than MinOps operations of some type worked after a fault type was healed.
func Cover(evidence record.Evidence, options Options) Coverage {
	options = options.withDefaults()
	evidence = WithUntestedFaults(evidence, options)
	end := record.LoadPhase(evidence).To
	coverage := Coverage{Holes: []string{}, Rows: []CoverageRow{}}
	var all []window
	excuses := options.excuses(evidence)
	healthy := healthySpans(excuses)
	if before, until := okBeforeFaults(evidence); before < options.MinBefore {
		coverage.Holes = append(coverage.Holes, fmt.Sprintf("Too few operations succeeded before %[2]s: %[1]d, and %[3]d are required.", before,
			until, options.MinBefore))
	}
	for _, plan := range evidence.Plan {
		row := CoverageRow{Fault: plan.Fault, KeepsQuorum: plan.KeepsQuorum, Joint: jointChanges(plan, evidence.Faults)}
		if evidence.Timeline.Again > 0 {
			row.Under, row.After = make(Tries), make(Tries)
		}
		windows := windowsOf(plan.Fault, evidence.Faults, end)
		all = append(all, windows...)
		row.count(windows, evidence.Ops)
		if plan.Optional {
			row.Held = heldWindows(plan, evidence.Faults)
		}
		if plan.KeepsQuorum {
			row.Owed = windowsRequiringProgress(windows, healthy, evidence.Faults)
		}
		coverage.Rows = append(coverage.Rows, row)
		faults := evidence.Faults
		if row.Windows > 0 || plan.Optional {
			faults = slices.DeleteFunc(slices.Clone(faults), excuses.Spoiled)
		}
		coverage.Holes = append(coverage.Holes, coverageGaps(plan, row, faults, options)...)
	}
	for _, op := range evidence.Ops {
		if op.Invoke < evidence.Timeline.Load || op.Invoke > end || slices.ContainsFunc(all, func(w window) bool {
			return op.Invoke <= w.cleared && op.Return >= w.from
		}) {
			continue
		}
		of := coverage.Calm.Of(op.F)
		of.Invoked++
		if op.Outcome == history.OK {
			of.OK++
		}
	}
	if len(evidence.Plan) == 0 {
		for _, f := range options.required() {
			if of := coverage.Calm.Of(f); of.OK < options.MinOps {
				coverage.Holes = append(coverage.Holes, fmt.Sprintf(
					"Too few %[2]s operations succeeded: %[1]d, and %[3]d are required.", of.OK, f, options.MinOps))
			}
		}
	}
	if len(coverage.Holes) == 0 {
		coverage.Holes = append(coverage.Holes, ineffectiveTypes(evidence.Ops, options)...)
	}
	return coverage
}

// windowsOf returns the windows of one fault type, in order. The window of a fault that was never healed lasts until
// end.
func windowsOf(name string, faults []record.Fault, end time.Duration) []window {
	var windows []window
	for _, f := range faults {
		if f.Name != name || f.Attempt != record.Installed || f.Missed != "" {
			continue
		}
		if n := len(windows); n > 0 {
			windows[n-1].again = f.Begun
		}
		windows = append(windows, window{from: f.From, to: max(f.From, min(f.To, end)), cleared: f.Cleared,
			again: record.Never})
	}
	return windows
}

// windowsRequiringProgress counts the windows in which the cluster had to make progress: either no other fault was
// active, or the faults together left a quorum for long enough, with no further injection.
func windowsRequiringProgress(windows []window, healthy []record.Span, faults []record.Fault) (count int) {
	for _, w := range windows {
		beside := record.ActiveDuring(faults, record.Span{From: w.from, To: w.to})
		parts := []record.Span{{From: w.from, To: w.to}}
		for _, f := range beside {
			if last := &parts[len(parts)-1]; f.Begun > last.From {
				parts = append(parts, record.Span{From: f.Begun, To: w.to}) // faults are sorted by start time
				parts[len(parts)-2].To = f.Begun
			}
		}
		least := excuses.ResumeTime
		if len(beside) <= 1 {
			least = w.to - w.from
		}
		if slices.ContainsFunc(parts, func(p record.Span) bool {
			return slices.ContainsFunc(healthy, func(s record.Span) bool { return min(s.To, p.To)-max(s.From, p.From) >= least })
		}) {
			count++
		}
	}
	return count
}

func (r *CoverageRow) count(windows []window, ops []history.Op) {
	r.Windows = len(windows)
	for _, w := range windows {
		r.InForce += w.to - w.from
	}
	for i := range ops {
		op := &ops[i]
		at := slices.IndexFunc(windows, func(w window) bool { return op.Invoke >= w.from && op.Invoke <= w.to })
		if at >= 0 {
			r.Met(op, op.Return <= windows[at].to)
		}
		if slices.ContainsFunc(windows, func(w window) bool { return op.Invoke >= w.cleared && op.Invoke < w.again }) {
			if op.Outcome == history.OK {
				r.OKAfter++
			}
			r.After.add(op, hist.Worked(op))
		}
	}
}

// Met counts an operation that was invoked while the fault was active. within reports whether it also completed in that
// window.
func (r *CoverageRow) Met(op *history.Op, within bool) {
	r.Of(op.F).Invoked++
	if op.Outcome == history.OK && within {
		r.Of(op.F).OK++
	}
	r.Under.add(op, within && hist.Worked(op))
}

// Gaps returns the coverage gaps of one fault type over several runs, given the sum of their rows.
func Gaps(plan record.Plan, row CoverageRow, options Options) []string {
	if plan.Optional {
		if row.Held == 0 {
			return nil
		}
		plan = required(plan)
	}
	if plan.Count > 0 && row.Windows == 0 {
		return []string{plan.Fault + " never happened: every attempt was skipped, cut short, or tested nothing."}
	}
	return coverageGaps(plan, row, nil, options.withDefaults())
}

// Unmet reports whether clients have done too little work while a fault type was active.
func Unmet(plan record.Plan, row CoverageRow, options Options) bool {
	return len(gapsWhileActive(plan, row, nil, options.withDefaults())) > 0
}

// Add adds the counts in o to r.
func (r *CoverageRow) Add(o CoverageRow) {
	if r.Windows+r.OKAfter == 0 { // r is still empty
		r.Under, r.After = make(Tries), make(Tries)
	}
	if o.Windows+o.OKAfter > 0 { // the counts of an empty row are not stored, which does not make the sum unknown
		r.Under, r.After = r.Under.plus(o.Under), r.After.plus(o.After)
	}
	r.Windows += o.Windows
	r.Held += o.Held
	r.Owed += o.Owed
	r.InForce += o.InForce
	r.OKAfter += o.OKAfter
	if o.Joint != nil {
		if r.Joint == nil {
			r.Joint = &record.JointChanges{}
		}
		r.Joint.Add(*o.Joint)
	}
	for _, f := range o.Kinds() {
		r.Of(f).Invoked += o.Of(f).Invoked
		r.Of(f).OK += o.Of(f).OK
	}
}

// coverageGaps returns the coverage gaps during and after one fault type.
func coverageGaps(plan record.Plan, row CoverageRow, faults []record.Fault, options Options) []string {
	if plan.Optional {
		return optionalGaps(plan, row, faults, options)
	}
	found := gapsWhileActive(plan, row, faults, options)
	if row.Windows == 0 {
		return found
	}
	var after []string
	for _, kind := range kinds(options) {
		if of := row.After.of(kind); of.effective() < options.MinOps {
			after = append(after, fmt.Sprintf("%d of %d %s", of.effective(), of.Asked, kind))
		}
	}
	switch {
	case row.After != nil && len(after) > 0:
		found = append(found, fmt.Sprintf("Too few operations succeeded after %[2]s was healed: %[1]s, and %[3]d of each are required.",
			strings.Join(after, " and "), plan.Fault, options.MinOps))
	case row.After == nil && !row.requiresProgress(plan) && row.OKAfter < options.MinOps:
		found = append(found, fmt.Sprintf("Too few operations succeeded after %[2]s was healed: %[1]d, and %[3]d are required.",
			row.OKAfter, plan.Fault, options.MinOps))
	}
	return found
}

// requiresProgress reports whether operations had to succeed while the fault was active.
func (r *CoverageRow) requiresProgress(plan record.Plan) bool { return plan.KeepsQuorum && r.Owed > 0 }

// gapsWhileActive returns the coverage gaps for the time in which the fault was active.
func gapsWhileActive(plan record.Plan, row CoverageRow, faults []record.Fault, options Options) []string {
	var found []string
	addGap := func(format string, arguments ...any) { found = append(found, fmt.Sprintf(format, arguments...)) }
	for _, f := range faults {
		if f.Name == plan.Fault && f.Attempt == record.Indeterminate {
			found = append(found, describeUnproven(f))
		}
	}
	if plan.Count == 0 {
		addGap("%s was requested, but the run was too short to inject it.", plan.Fault)
		return found
	}
	if row.Windows == 0 {
		outcome, reason := "never happened", "the run ended before its turn"
		for _, f := range faults {
			switch {
			case f.Name != plan.Fault:
			case f.Missed != "":
				reason = "it " + f.Missed
			case f.Attempt == record.Skipped:
				reason = f.Reason
			case f.Attempt == record.Indeterminate:
				reason = "no injection was proven active"
			}
			if f.Name == plan.Fault && f.Missed != "" && len(f.Actions) > 0 {
				outcome = "was never played in full"
			}
		}
		addGap("%s %s: %s.", plan.Fault, outcome, reason)
		return found
	}
	if missing := jointGap(plan, row.Joint); missing != "" {
		addGap("%s", missing)
	}
	all := options.required()
	if row.Under != nil {
		all = kinds(options)
	}
	for _, kind := range all {
		of := row.under(kind)
		switch {
		case row.requiresProgress(plan) && of.effective() < options.MinOps:
			addGap("Too few %[3]s operations succeeded while %[4]s was active: %[1]d of %[2]d, and %[5]d are required.",
				of.effective(), of.Asked, kind, plan.Fault, options.MinOps)
		case !row.requiresProgress(plan) && of.Asked < options.MinOps && !needsEarlierSuccess(kind):
			addGap("Too few %[2]s operations were attempted while %[3]s was active: %[1]d, and %[4]d are required.",
				of.Asked, kind, plan.Fault, options.MinOps)
		}
	}
	return found
}

// okBeforeFaults counts the operations that succeeded before the first fault, or before the end of the workload if
// there was no fault. until names that moment.
func okBeforeFaults(evidence record.Evidence) (count int, until string) {
	end, until := record.LoadPhase(evidence).To, "the workload ended"
	for _, f := range evidence.Faults {
		if f.Attempt != record.Skipped && f.Begun < end {
			end, until = f.Begun, "the first fault"
		}
	}
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && op.Return <= end {
			count++
		}
	}
	return count, until
}
