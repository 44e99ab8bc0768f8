package checker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/history"
)

// Coverage tells what the workload did while faults were in force.
type Coverage struct {
	Rows  []CoverageRow `json:"rows"`  // one for each kind of fault, in the order of the plan
	Calm  CoverageRow   `json:"calm"`  // outside of every window
	Holes []string      `json:"holes"` // why the run proves less than it should, as sentences
}

// CoverageRow counts the operations inside the windows of one kind of fault: a window lasts from the
// proof that the fault is in force to the beginning of its healing.
type CoverageRow struct {
	Fault       string `json:"fault,omitempty"`
	KeepsQuorum bool   `json:"keeps_quorum,omitempty"`
	Windows     int    `json:"windows"`
	// Owed are the windows in which operations had to go on succeeding, whatever else was in force.
	Owed    int           `json:"owed_windows"`
	InForce time.Duration `json:"in_force_ns"`
	Read    Count         `json:"read"`
	Write   Count         `json:"write"`
	CAS     Count         `json:"cas"`
	// Others are of operations on other objects than registers.
	Others  map[history.F]*Count `json:"others,omitempty"`
	OKAfter int                  `json:"ok_after"` // ok operations begun after a healing of it, before it came again
	// Under and After tell the same by what worked of each kind; nil in older records, and of a run that ended early.
	Under Tries         `json:"under,omitempty"`
	After Tries         `json:"after,omitempty"`
	Joint *JointChanges `json:"joint,omitempty"`
}

// Count is of operations begun inside a window; ok are those that also ended there, with success.
type Count struct {
	Invoked int `json:"invoked"`
	OK      int `json:"ok"`
}

// Of is the count of one kind of operation.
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

// under is what was tried of a kind while the fault was in force.
func (r *CoverageRow) under(kind history.F) Tried {
	if r.Under == nil {
		return Tried{r.Of(kind).Invoked, r.Of(kind).OK}
	}
	return r.Under.of(kind)
}

// Kinds are the operations of which it has counts, in the order in which tables show them.
func (r *CoverageRow) Kinds() []history.F {
	if len(r.Others) == 0 {
		return ofRegisters
	}
	return slices.DeleteFunc(allOperations(), func(f history.F) bool {
		if f.OfRegister() {
			return r.Of(f).Invoked == 0
		}
		return r.Others[f] == nil
	})
}

// window is a fault in force.
type window struct{ from, to, cleared, again time.Duration }

// Cover counts, and finds the holes: too little before the first fault; a fault that was planned and never proven
// installed, or not proven once, unless only the machine was too busy that time; one that keeps a quorum, with fewer
// than MinOps operations of a kind that worked in its windows; one that does not, with fewer invoked; either, with
// fewer of a kind that worked after it was healed. One that keeps a quorum, but beside others that left none in all
// of its windows, is held to less.
func Cover(evidence Evidence, options Options) Coverage {
	options = options.withDefaults()
	evidence = evidence.withUntestedFaults(options)
	end := loadPhase(evidence).To
	coverage := Coverage{Holes: []string{}, Rows: []CoverageRow{}}
	var all []window
	healthy := healthySpans(evidence, options)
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
		if plan.KeepsQuorum {
			row.Owed = owed(windows, healthy, evidence.Faults)
		}
		coverage.Rows = append(coverage.Rows, row)
		faults := evidence.Faults
		if row.Windows > 0 {
			faults = slices.DeleteFunc(slices.Clone(faults), evidence.spoiled)
		}
		coverage.Holes = append(coverage.Holes, holes(plan, row, faults, options)...)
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
	return coverage
}

// windowsOf are the windows of one kind of fault, in order. One that was never healed lasts to the end.
func windowsOf(name string, faults []Fault, end time.Duration) []window {
	var windows []window
	for _, f := range faults {
		if f.Name != name || f.Attempt != Installed || f.Missed != "" {
			continue
		}
		if n := len(windows); n > 0 {
			windows[n-1].again = f.Begun
		}
		windows = append(windows, window{from: f.From, to: max(f.From, min(f.To, end)), cleared: f.Cleared, again: Never})
	}
	return windows
}

// recovery is how long a cluster may take to go on after another fault has begun, or one has gone that took its quorum.
const recovery = 3 * time.Second

// owed counts the windows in which the cluster had to go on: nothing else was in force beside it, or what was left a
// quorum, and nothing new came, for long enough.
func owed(windows []window, healthy []Span, faults []Fault) (count int) {
	for _, w := range windows {
		beside := during(faults, Span{w.from, w.to})
		parts := []Span{{w.from, w.to}}
		for _, f := range beside {
			if last := &parts[len(parts)-1]; f.Begun > last.From {
				parts = append(parts, Span{f.Begun, w.to}) // they are in the order of their beginning
				parts[len(parts)-2].To = f.Begun
			}
		}
		least := recovery
		if len(beside) <= 1 {
			least = w.to - w.from
		}
		if slices.ContainsFunc(parts, func(p Span) bool {
			return slices.ContainsFunc(healthy, func(s Span) bool { return min(s.To, p.To)-max(s.From, p.From) >= least })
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
			r.After.take(op, worked(op))
		}
	}
}

// Met counts an operation that began while the fault was in force, and whether it also ended within that time.
func (r *CoverageRow) Met(op *history.Op, within bool) {
	r.Of(op.F).Invoked++
	if op.Outcome == history.OK && within {
		r.Of(op.F).OK++
	}
	r.Under.take(op, within && worked(op))
}

// Gaps are the holes in what several runs came to together, given the sum of their rows for one kind of fault.
func Gaps(plan Plan, row CoverageRow, options Options) []string {
	return holes(plan, row, nil, options.withDefaults())
}

// Unmet reports whether clients have met a kind of fault too seldom while it was in force.
func Unmet(plan Plan, row CoverageRow, options Options) bool {
	return len(holesUnder(plan, row, nil, options.withDefaults())) > 0
}

// Add counts what was covered elsewhere, too.
func (r *CoverageRow) Add(o CoverageRow) {
	if r.Windows+r.OKAfter == 0 { // it only begins to count
		r.Under, r.After = make(Tries), make(Tries)
	}
	r.Under, r.After = r.Under.plus(o.Under), r.After.plus(o.After)
	r.Windows += o.Windows
	r.Owed += o.Owed
	r.InForce += o.InForce
	r.OKAfter += o.OKAfter
	if o.Joint != nil {
		if r.Joint == nil {
			r.Joint = &JointChanges{}
		}
		r.Joint.Add(*o.Joint)
	}
	for _, f := range o.Kinds() {
		r.Of(f).Invoked += o.Of(f).Invoked
		r.Of(f).OK += o.Of(f).OK
	}
}

// holes tells in what the run did not prove the system under one kind of fault, and after it.
func holes(plan Plan, row CoverageRow, faults []Fault, options Options) []string {
	if plan.Optional {
		return optionalHoles(plan, row, faults, options)
	}
	found := holesUnder(plan, row, faults, options)
	if row.Windows == 0 {
		return found
	}
	var after []string
	for _, kind := range kinds(options) {
		if of := row.After.of(kind); of.Worked < options.MinOps {
			after = append(after, fmt.Sprintf("%d of %d %s", of.Worked, of.Asked, kind))
		}
	}
	switch {
	case row.After != nil && len(after) > 0:
		found = append(found, fmt.Sprintf("Too few operations succeeded after %[2]s was healed: %[1]s, and %[3]d of each are required.",
			strings.Join(after, " and "), plan.Fault, options.MinOps))
	case row.After == nil && !row.goesOn(plan) && row.OKAfter < options.MinOps:
		found = append(found, fmt.Sprintf("Too few operations succeeded after %[2]s was healed: %[1]d, and %[3]d are required.",
			row.OKAfter, plan.Fault, options.MinOps))
	}
	return found
}

// goesOn reports whether operations had to succeed while the fault was in force.
func (r *CoverageRow) goesOn(plan Plan) bool { return plan.KeepsQuorum && r.Owed > 0 }

// holesUnder are those of the time in which the fault was in force.
func holesUnder(plan Plan, row CoverageRow, faults []Fault, options Options) []string {
	var found []string
	hole := func(format string, arguments ...any) { found = append(found, fmt.Sprintf(format, arguments...)) }
	for _, f := range faults {
		if f.Name == plan.Fault && f.Attempt == Indeterminate {
			hole("%s was not proven installed at %s: %s.", f.Name, clock(f.Begun), f.Reason)
		}
	}
	if plan.Count == 0 {
		hole("%s was asked for, but the run was too short to come to it.", plan.Fault)
		return found
	}
	if row.Windows == 0 {
		reason := "the run did not come to it"
		for _, f := range faults {
			switch {
			case f.Name != plan.Fault:
			case f.Missed != "":
				reason = "it " + f.Missed
			case f.Attempt == Skipped:
				reason = f.Reason
			}
		}
		hole("%s never happened: %s.", plan.Fault, reason)
		return found
	}
	if missing := jointHole(plan, row.Joint); missing != "" {
		hole("%s", missing)
	}
	all := options.required()
	if row.Under != nil {
		all = kinds(options)
	}
	for _, kind := range all {
		of := row.under(kind)
		switch {
		case row.goesOn(plan) && of.Worked < options.MinOps:
			hole("Too few %[3]s operations succeeded while %[4]s was active: %[1]d of %[2]d, and %[5]d are required.",
				of.Worked, of.Asked, kind, plan.Fault, options.MinOps)
		case !row.goesOn(plan) && of.Asked < options.MinOps && !ofHolders(kind):
			hole("Too few %[2]s operations were attempted while %[3]s was active: %[1]d, and %[4]d are required.",
				of.Asked, kind, plan.Fault, options.MinOps)
		}
	}
	return found
}
