package record

import (
	"cmp"
	"slices"

	"coup/history"
	"coup/internal/format"
)

// A Scope states what a verdict covers and what it does not. A pass holds only within its scope.
type Scope struct {
	// Injected lists the fault types that were proven active at least once.
	Injected []string `json:"injected_faults,omitempty"`
	// Injections counts the injections that were proven active during the workload.
	Injections int `json:"injections,omitempty"`
	// UnknownRoles holds, for each injected fault type that is meant for a leader or a follower, the nodes that it hit
	// without knowing their role. The nodes are sorted.
	UnknownRoles map[string][]string `json:"targets_of_unknown_role,omitempty"`
	// Background lists the faults that a simulator causes throughout the run.
	Background []string `json:"background_faults,omitempty"`
	// Skipped lists the fault types that were selected but never injected.
	Skipped []SkippedFault `json:"skipped_faults,omitempty"`
	// UntestedClasses lists the classes of faults, such as "disk", of which none was seen to have its effect.
	UntestedClasses []string `json:"untested_fault_classes,omitempty"`
	// Operations lists the operation types that had their intended effect at least once.
	Operations []history.F `json:"operations,omitempty"`
	// Forms lists the forms of statements that were part of a successful operation.
	Forms []string `json:"statement_forms,omitempty"`
	// Refusals is nil if every failed request has an excuse.
	Refusals *Refusals `json:"refusals,omitempty"`
	// MinValueSize and MaxValueSize bound the values in successful register writes, in bytes. A number counts by its
	// decimal digits. Both are zero if no register was written.
	MinValueSize int `json:"min_value_size,omitempty"`
	MaxValueSize int `json:"max_value_size,omitempty"`
	// Keys is the number of registers that were checked for linearizability. PorcupineKeys is how many of them
	// Porcupine decided, alone or as a cross-check of coup's own algorithm.
	Keys          int `json:"keys"`
	PorcupineKeys int `json:"porcupine_keys"`
	// PorcupineOps counts the operations on the registers that Porcupine decided.
	PorcupineOps int `json:"porcupine_operations,omitempty"`
	// LinearizableOps counts the operations on those registers that were found linearizable.
	LinearizableOps int `json:"linearizable_operations,omitempty"`
	// SuspectKeys counts the registers that were not, or whose check did not finish.
	SuspectKeys int `json:"suspect_keys,omitempty"`
	// Leaders counts the leaderships that nodes reported, and MembershipChanges the changes that they acknowledged
	// or listed.
	Leaders           int `json:"leaders,omitempty"`
	MembershipChanges int `json:"membership_changes,omitempty"`
	// Disruptions is nil if they were not counted, as for a history without a run.
	Disruptions *Disruptions `json:"disruptions,omitempty"`
	// Undercounted means that PorcupineOps and Disruptions miss some of what happened.
	Undercounted bool `json:"undercounted,omitempty"`
	// Consistency is set if registers or sets were checked against less than linearizability.
	Consistency *Consistency `json:"consistency,omitempty"`
	// SkippedChecks lists the checkers that had nothing to compare.
	SkippedChecks []string `json:"skipped_checks,omitempty"`
	// CrashImages counts the crash states that were rebuilt from recorded file operations. It is nil if there were none.
	CrashImages *CrashImages `json:"crash_images,omitempty"`
	// Combinations is the coverage of combined conditions. It is nil if the run combined none, and planned none.
	Combinations *Combinations `json:"combinations,omitempty"`
	// Snapshots reports whether a node was seen to store a snapshot. It is nil if coup saw no file operations.
	Snapshots *bool `json:"snapshots,omitempty"`
	// SnapshotInstalled means that a node was seen to catch up from the snapshot of another. LogBounds means that nodes
	// reported the bounds of their logs, without which that cannot be seen.
	SnapshotInstalled bool `json:"snapshot_installed,omitempty"`
	LogBounds         bool `json:"log_bounds,omitempty"`
	// Notes are complete sentences about waived requirements and anything else that limits the verdict.
	Notes []string `json:"notes,omitempty"`
	// NoteKinds classifies some of the notes, as "schedule", "detail", "weakness", "advice", "regression" or "warning".
	NoteKinds map[string]string `json:"note_kinds,omitempty"`
	// Excuses lists the excuses that the verdict applied, and ExcuseCounts counts them by rule. A verdict that combines
	// several runs counts them all, but lists only the first 50 of each rule.
	Excuses      []Excuse       `json:"excuses,omitempty"`
	ExcuseCounts map[string]int `json:"excuse_counts,omitempty"`
}

// A SkippedFault is a fault type that was selected but never injected.
type SkippedFault struct {
	Fault  string `json:"fault"`
	Reason string `json:"reason"`
	// Attempted means that an injection was begun, but does not count as a test.
	Attempted bool `json:"attempted,omitempty"`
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

// The values of Scope.NoteKinds. Any other note states a limit of the test.
const (
	NoteSchedule = "schedule" // how far the schedule of one cluster got
	NoteDetail   = "detail"   // it adds to the inventory of what was tested, and limits nothing
	NoteWeakness = "weakness" // a weakness of the system that is no failure
	NoteAdvice   = "advice"   // it says what to add to the description of the system, so that coup can test more
	// NoteRegression names the failure that a regression test looks for.
	NoteRegression = "regression"
	noteWarning    = "warning" // it may explain a failure, as a limit of coup or an ignored declaration can
)

// AddNotes is like s.Note for sentences of one kind.
func AddNotes(s *Scope, kind string, sentences ...string) {
	for _, note := range sentences {
		s.Note(note)
		if note = format.Readable(note); kind != "" && slices.Contains(s.Notes, note) {
			if s.NoteKinds == nil {
				s.NoteKinds = map[string]string{}
			}
			s.NoteKinds[note] = kind
		}
	}
}

// Warn adds notes of the kind noteWarning to s.
func Warn(s *Scope, sentences ...string) { AddNotes(s, noteWarning, sentences...) }

// Warnings returns the notes of the kind noteWarning. s may be nil.
func Warnings(s *Scope) []string {
	if s == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Notes), func(note string) bool { return s.NoteKinds[note] != noteWarning })
}

// CopyNotes adds the notes of another scope to s, with their kinds.
func CopyNotes(s, other *Scope) {
	for _, note := range other.Notes {
		AddNotes(s, other.NoteKinds[note], note)
	}
}

// Merge returns the scope of two runs taken together, such as two windows of a soak. A fault or check counts as
// skipped only if neither run covered it. Either scope may be nil.
func (s *Scope) Merge(other *Scope) *Scope {
	if s == nil || other == nil {
		return cmp.Or(s, other)
	}
	merged := &Scope{
		Injected:          union(s.Injected, other.Injected),
		Injections:        s.Injections + other.Injections,
		Background:        union(s.Background, other.Background),
		UntestedClasses:   Intersection(s.UntestedClasses, other.UntestedClasses),
		Operations:        union(s.Operations, other.Operations),
		Forms:             union(s.Forms, other.Forms),
		Refusals:          mergeRefusals(s.Refusals, other.Refusals),
		Keys:              s.Keys + other.Keys,
		PorcupineKeys:     s.PorcupineKeys + other.PorcupineKeys,
		PorcupineOps:      s.PorcupineOps + other.PorcupineOps,
		Disruptions:       mergeDisruptions(s.Disruptions, other.Disruptions),
		Undercounted:      s.Undercounted || other.Undercounted,
		LinearizableOps:   s.LinearizableOps + other.LinearizableOps,
		SuspectKeys:       s.SuspectKeys + other.SuspectKeys,
		Leaders:           s.Leaders + other.Leaders,
		MembershipChanges: s.MembershipChanges + other.MembershipChanges,
		SkippedChecks:     Intersection(s.SkippedChecks, other.SkippedChecks),
		Consistency:       mergeConsistency(s.Consistency, other.Consistency),
		Combinations:      mergeCombinations(s.Combinations, other.Combinations),
		CrashImages:       mergeCrashImages(s.CrashImages, other.CrashImages),
	}
	for _, part := range []*Scope{s, other} {
		if merged.Snapshots == nil || !*merged.Snapshots {
			merged.Snapshots = cmp.Or(part.Snapshots, merged.Snapshots)
		}
		merged.SnapshotInstalled = merged.SnapshotInstalled || part.SnapshotInstalled
		merged.LogBounds = merged.LogBounds || part.LogBounds
		AddValueSize(merged, part.MinValueSize)
		AddValueSize(merged, part.MaxValueSize)
		CopyNotes(merged, part)
		merged.mergeExcuses(part)
		for fault, nodes := range part.UnknownRoles {
			AddUnknownRoles(merged, fault, nodes)
		}
		for _, skipped := range part.Skipped {
			AddSkipped(merged, skipped)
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

// Intersection returns the elements of a that are also in b.
func Intersection[T comparable](a, b []T) []T {
	return slices.DeleteFunc(slices.Clone(a), func(x T) bool { return !slices.Contains(b, x) })
}

// AddSkipped records a fault as skipped, unless it was injected or is already recorded.
func AddSkipped(s *Scope, f SkippedFault) {
	if !slices.Contains(s.Injected, f.Fault) &&
		!slices.ContainsFunc(s.Skipped, func(other SkippedFault) bool { return other.Fault == f.Fault }) {
		s.Skipped = append(s.Skipped, f)
	}
}

// AddUnknownRoles records that a fault hit nodes whose role is unknown.
func AddUnknownRoles(s *Scope, fault string, nodes []string) {
	if s.UnknownRoles == nil {
		s.UnknownRoles = map[string][]string{}
	}
	s.UnknownRoles[fault] = slices.Sorted(slices.Values(union(s.UnknownRoles[fault], nodes)))
}

// AddValueSize extends the range of value sizes in s to include size, unless that is 0.
func AddValueSize(s *Scope, size int) {
	if size > 0 {
		s.MinValueSize, s.MaxValueSize = min(cmp.Or(s.MinValueSize, size), size), max(s.MaxValueSize, size)
	}
}
