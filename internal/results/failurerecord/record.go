// Package failurerecord keeps the record of failures of a results directory: one entry for each bug, with a
// reproducer, and the fault types that each system has had.
//
// [Load] reads the record, and [Update] changes it. [Record.Observe] adds the result of a test, [Record.Replayed] that
// of a reproducer, and [Record.CloseFixed] decides which failures are fixed. The record never excuses a failure.
package failurerecord

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
)

// A Record is the content of [File].
type Record struct {
	Format  int        `json:"format"`
	Entries []*Entry   `json:"failures"`
	Systems []*History `json:"systems"`
	Trend   []Round    `json:"trend,omitempty"`   // oldest first
	Dropped int        `json:"dropped,omitempty"` // entries that the size limit has removed
	Counted []string   `json:"counted,omitempty"` // the IDs of the latest tests
	// Since is when the record was started. It has not seen the runs that ended before. It is zero if that is unknown.
	Since time.Time `json:"since,omitzero"`

	results string
}

// A System identifies a system under test across its versions.
type System struct {
	Name string `json:"name"`
	File string `json:"file,omitempty"` // its system file, relative to the working directory of its first test
}

// A History sums up the tests of one system.
type History struct {
	System
	Path   string    `json:"path,omitempty"` // see Subject; of the latest test, and empty if it is unknown
	Runs   int       `json:"runs"`           // without replays
	Latest time.Time `json:"latest_round"`   // see Test.Round
	// Injected counts, by fault type, the tests in which it was proven active.
	Injected map[string]int `json:"injected,omitempty"`
	// Turns counts the tests that attempted a fault type. It omits those with an unlisted failure, so that a rerun
	// does not pass merely by choosing other faults.
	Turns map[string]int `json:"turns,omitempty"`
	// Untested gives the latest reason for each fault type that was selected, but has never been injected.
	Untested map[string]string `json:"untested,omitempty"`
	// UntestedClasses lists the classes of faults, such as "disk", that have never had their effect, whether or not they
	// were selected. It is nil until a test has reported its scope.
	UntestedClasses []string `json:"untested_classes"`
	// Passed lists the latest builds that passed a test, the oldest first.
	Passed []PassedBuild `json:"passed,omitempty"`
}

// A Round holds the totals of the record after one command, such as a nightly batch.
type Round struct {
	Began    time.Time `json:"began"`
	Unlisted int       `json:"unlisted"` // failures that are neither known nor fixed
	Known    int       `json:"known"`
	Fixed    int       `json:"fixed"`
	Faults   int       `json:"fault_types"`
}

// A State says what a team has to know about a failure.
type State string

// The states, the most urgent first.
const (
	New   State = "new"   // it first showed in the latest round, and is not listed
	Back  State = "back"  // it showed after it had been fixed
	Open  State = "open"  // it is neither listed nor fixed
	Known State = "known" // the user has listed it
	Fixed State = "fixed" // see Record.CloseFixed
)

// States lists all states, the most urgent first.
var States = []State{New, Back, Open, Known, Fixed}

// An Entry is the history of one bug. Failures with the same signature share an entry, unless only one of them is
// listed as known, their configurations differ, or their causes suggest different bugs.
type Entry struct {
	ID     string `json:"id"`
	System System `json:"system"`
	// Samples holds one failure for each cause. All have the same label, and the first is that of the reproducer.
	Samples []checker.Failure `json:"samples"`

	First    Moment  `json:"first"`
	Last     Moment  `json:"last"`
	Fixed    *Moment `json:"fixed,omitempty"`
	Returned *Moment `json:"returned,omitempty"`
	// LastGood is the last other build that passed a comparable test before it first showed, or before it returned.
	LastGood *Moment `json:"last_good,omitempty"`

	Runs   int      `json:"runs"`   // that showed it, without replays
	Of     int      `json:"of"`     // runs of the system from the first to the last of those
	Absent int      `json:"absent"` // runs of the system since the last of those
	Builds []string `json:"builds"` // the latest that showed it; see Build.key

	Reproducer Reproducer `json:"reproducer"`
}

// A Moment says when something was observed, and in which program.
type Moment struct {
	At  time.Time `json:"at"`
	Run string    `json:"run,omitempty"` // as in `coup runs`
	Build
}

// Failure returns the failure that stands for the entry.
func (e *Entry) Failure() checker.Failure { return e.Samples[0] }

// Subject returns what was tested when the reproducer of the entry was recorded.
func (e *Entry) Subject() Subject {
	p := e.Reproducer
	return Subject{System: e.System, Settings: p.Settings, Declared: p.Declared, Program: p.Program}
}

// CommandOnly reports whether the entry has no signature, but only the command that failed.
func (e *Entry) CommandOnly() bool { return e.Failure().Signature == "" }

// State returns the state of an entry in the round that began at a time. The zero time stands for the latest round of
// its system.
func (r *Record) State(e *Entry, round time.Time) State {
	if round.IsZero() {
		round = r.History(e.System).Latest
	}
	switch listed := e.Failure().Known != ""; {
	case e.Fixed != nil:
		return Fixed
	case e.Returned != nil && (!listed || !e.Returned.At.Before(round)):
		return Back
	case listed:
		return Known
	case !e.CommandOnly() && !e.First.At.Before(round):
		return New
	}
	return Open
}

// Sorted returns the entries by their state in a round, and then the most recent first.
func (r *Record) Sorted(round time.Time) []*Entry {
	rank := func(e *Entry) int { return slices.Index(States, r.State(e, round)) }
	return slices.SortedStableFunc(slices.Values(r.Entries), func(a, b *Entry) int {
		return cmp.Or(rank(a)-rank(b), b.Last.At.Compare(a.Last.At))
	})
}

// Entry returns the entry with an ID, or nil.
func (r *Record) Entry(id string) *Entry {
	return first(r.Entries, func(e *Entry) bool { return e.ID == id })
}

// History returns the history of a system, which is empty if it has never been tested.
func (r *Record) History(s System) *History {
	return cmp.Or(first(r.Systems, func(h *History) bool { return h.System == s }), &History{System: s})
}

// Recognize returns the identity under which the record knows the system of a subject. That differs from s.System if
// its file was first tested from another working directory.
func (r *Record) Recognize(s Subject) System {
	if s.Path == "" || slices.ContainsFunc(r.Systems, func(h *History) bool { return h.System == s.System }) {
		return s.System
	}
	for _, h := range r.Systems {
		if h.Name == s.System.Name && h.File != "" && sameFile(r.pathOf(h), s.Path) {
			return h.System
		}
	}
	return s.System
}

// pathOf returns where the file of a system was. Without a stored path, it assumes the default place of the results.
func (r *Record) pathOf(h *History) string {
	path := filepath.FromSlash(cmp.Or(h.Path, h.File))
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(r.results, "..", path)
}

func sameFile(a, b string) bool {
	one, _ := os.Stat(a)
	other, _ := os.Stat(b)
	return os.SameFile(one, other) // which is false if one is missing
}

// Move continues the failures and the history of a system under a new identity, which has no history yet.
func (r *Record) Move(from, to System) {
	r.History(from).System = to
	for _, e := range r.Entries {
		if e.System == from {
			e.System = to
		}
	}
}

// add gives an entry an ID, and adds it.
func (r *Record) add(e *Entry) *Entry {
	for n := 0; n == 0 || r.Entry(e.ID) != nil; n++ {
		e.ID = digest(e.System, e.Failure().Signature, n)[:8]
	}
	r.Entries = append(r.Entries, e)
	return e
}

// Remove removes an entry.
func (r *Record) Remove(id string) {
	r.Entries = slices.DeleteFunc(r.Entries, func(e *Entry) bool { return e.ID == id })
}

// tally sets the totals of a round.
func (r *Record) tally(round time.Time) {
	totals := Round{Began: round}
	for _, e := range r.Entries {
		switch {
		case e.Fixed != nil:
			totals.Fixed++
		case e.Failure().Known != "":
			totals.Known++
		default:
			totals.Unlisted++
		}
	}
	for _, h := range r.Systems {
		totals.Faults += len(h.Injected)
	}
	earlier := slices.DeleteFunc(r.Trend, func(other Round) bool { return other.Began.Equal(round) })
	r.Trend = latest(append(earlier, totals), maxRounds)
}

func digest(parts ...any) string {
	return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Appendln(nil, parts...)))
}

func latest[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

func first[T any](all []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(all, matches); i >= 0 {
		return all[i]
	}
	return nil
}
