package checker

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"coup/history"
	"coup/internal/format"
)

// A Scope states what a verdict covers and what it does not. A pass holds only within its scope.
type Scope struct {
	// Injected lists the fault types that were proven active at least once.
	Injected []string `json:"injected_faults,omitempty"`
	// Background lists the faults that a simulator causes throughout the run.
	Background []string `json:"background_faults,omitempty"`
	// Skipped lists the fault types that were selected but never injected.
	Skipped []SkippedFault `json:"skipped_faults,omitempty"`
	// UntestedClasses lists the classes of faults, such as "disk", of which none was injected.
	UntestedClasses []string `json:"untested_fault_classes,omitempty"`
	// Operations lists the operation types that clients invoked.
	Operations []history.F `json:"operations,omitempty"`
	// MinValueSize and MaxValueSize bound the values in successful register writes, in bytes. A number counts by its
	// decimal digits. Both are zero if no register was written.
	MinValueSize int `json:"min_value_size,omitempty"`
	MaxValueSize int `json:"max_value_size,omitempty"`
	// Keys is the number of registers that were checked for linearizability. PorcupineKeys is how many of them
	// Porcupine decided, alone or as a cross-check of coup's own algorithm.
	Keys          int `json:"keys"`
	PorcupineKeys int `json:"porcupine_keys"`
	// SkippedChecks lists the checkers that had nothing to compare.
	SkippedChecks []string `json:"skipped_checks,omitempty"`
	// Notes are complete sentences about waived requirements and anything else that limits the verdict.
	Notes []string `json:"notes,omitempty"`
}

// A SkippedFault is a fault type that was selected but never injected.
type SkippedFault struct {
	Fault  string `json:"fault"`
	Reason string `json:"reason"`
}

// maxNotes bounds Scope.Notes, which would otherwise grow with the length of a soak.
const maxNotes = 100

// Note adds sentences to s.Notes, except those that it already has.
func (s *Scope) Note(sentences ...string) {
	for _, note := range sentences {
		switch note = format.Readable(note); {
		case slices.Contains(s.Notes, note):
		case len(s.Notes) < maxNotes:
			s.Notes = append(s.Notes, note)
		case len(s.Notes) == maxNotes:
			s.Notes = append(s.Notes, "Further notes are omitted.")
		}
	}
}

// Merge returns the scope of two runs taken together, such as two windows of a soak. A fault or check counts as
// skipped only if neither run covered it. Either scope may be nil.
func (s *Scope) Merge(other *Scope) *Scope {
	if s == nil || other == nil {
		return cmp.Or(s, other)
	}
	merged := &Scope{
		Injected:        union(s.Injected, other.Injected),
		Background:      union(s.Background, other.Background),
		UntestedClasses: intersection(s.UntestedClasses, other.UntestedClasses),
		Operations:      union(s.Operations, other.Operations),
		Keys:            s.Keys + other.Keys,
		PorcupineKeys:   s.PorcupineKeys + other.PorcupineKeys,
		SkippedChecks:   intersection(s.SkippedChecks, other.SkippedChecks),
	}
	for _, part := range []*Scope{s, other} {
		merged.addValueSize(part.MinValueSize)
		merged.addValueSize(part.MaxValueSize)
		merged.Note(part.Notes...)
		for _, skipped := range part.Skipped {
			merged.skip(skipped)
		}
	}
	return merged
}

func union[T comparable](a, b []T) []T {
	all := slices.Clone(a)
	for _, x := range b {
		if !slices.Contains(all, x) {
			all = append(all, x)
		}
	}
	return all
}

func intersection[T comparable](a, b []T) []T {
	return slices.DeleteFunc(slices.Clone(a), func(x T) bool { return !slices.Contains(b, x) })
}

// skip records a fault as skipped, unless it was injected or is already recorded.
func (s *Scope) skip(f SkippedFault) {
	if !slices.Contains(s.Injected, f.Fault) &&
		!slices.ContainsFunc(s.Skipped, func(other SkippedFault) bool { return other.Fault == f.Fault }) {
		s.Skipped = append(s.Skipped, f)
	}
}

func (s *Scope) addValueSize(size int) {
	if size > 0 {
		s.MinValueSize, s.MaxValueSize = min(cmp.Or(s.MinValueSize, size), size), max(s.MaxValueSize, size)
	}
}

// writtenSize returns the size in bytes of the value that a write or cas stores.
func writtenSize(v history.Value) int {
	switch v := v.(type) {
	case history.Int:
		return len(strconv.FormatInt(int64(v), 10))
	case history.Text:
		return len(v)
	case history.Pair:
		return writtenSize(history.Int(v[1]))
	case history.Change:
		return writtenSize(v.New)
	}
	return 0
}

// historyScope returns the part of the scope that follows from the history alone.
func (r *Report) historyScope() *Scope {
	s := &Scope{Keys: r.Linearizability.Keys, PorcupineKeys: r.Linearizability.Porcupine}
	for _, op := range r.Stats.Ops {
		if op.Invoked > 0 {
			s.Operations = append(s.Operations, op.F)
		}
	}
	return s
}

// faultClasses are the classes whose absence a verdict points out. Each has the background faults that also cover it.
var faultClasses = []struct {
	name       string
	background []string
}{
	{"network", []string{"messages", "eclipses"}},
	{"process", []string{"crashes", "pauses"}},
	{"disk", []string{"disk"}},
	{"clock", []string{"clocks"}},
	{"membership", []string{"membership"}},
}

// runScope returns the scope of a run, apart from what individual checkers add.
func (r *Report) runScope(evidence Evidence, options Options) *Scope {
	s, known := r.historyScope(), evidence.Scope
	s.Background = known.Background
	for _, count := range r.Faults {
		if count.Installed > 0 {
			s.Injected = append(s.Injected, count.Fault)
		} else if len(count.Reasons) > 0 {
			s.skip(SkippedFault{count.Fault, "planned, but not proven active: at " + count.Reasons[len(count.Reasons)-1]})
		} else if count.Planned == 0 {
			s.skip(SkippedFault{count.Fault, "not reached in the time available"})
		} else {
			s.skip(SkippedFault{count.Fault, "planned, but the run ended first"})
		}
	}
	for _, skipped := range known.Skipped {
		s.skip(skipped)
	}
	for _, class := range faultClasses {
		injected := func(f Fault) bool { return f.Class == class.name && f.Attempt == Installed }
		if !slices.ContainsFunc(evidence.Faults, injected) && len(intersection(class.background, s.Background)) == 0 {
			s.UntestedClasses = append(s.UntestedClasses, class.name)
		}
	}
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && (op.F == history.Write || op.F == history.CAS) {
			s.addValueSize(max(writtenSize(op.In), known.MinValueSize))
		}
	}
	s.addValueSize(known.MaxValueSize)
	if options.Troubled {
		s.Note("Background faults were active throughout, so progress was required only after they had stopped.")
	}
	if options.Isolation != "" && options.Isolation != "strict-serializable" && slices.Contains(s.Operations, history.Txn) {
		s.Note(fmt.Sprintf("Transactions were checked against %s, not strict serializability.", options.Isolation))
	}
	if options.MaxGap > MaxGap {
		s.Note(fmt.Sprintf("The system declares a slow failover, so outages of up to %s were tolerated instead of %s.",
			format.Short(options.MaxGap), format.Short(MaxGap)))
	}
	s.Note(known.Notes...)
	return s
}

// markSkipped marks the most recent checker as skipped, unless it reported a problem.
func (r *Report) markSkipped() {
	if result := &r.Checkers[len(r.Checkers)-1]; result.Verdict == Pass {
		result.Skipped = true
		r.Scope.SkippedChecks = append(r.Scope.SkippedChecks, result.Name)
	}
}
