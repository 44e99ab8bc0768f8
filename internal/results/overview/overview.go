// Package overview presents the record of failures: what is new, since when, how often it shows, how to reproduce it,
// what is fixed, and what has never been tested. It is the top of a batch's reports, and of the index.
package overview

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/results/answers"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
)

// An Overview describes a record at one time.
type Overview struct {
	Failures []Failure  `json:"failures"` // the most urgent first
	Coverage []Coverage `json:"coverage"`
	Dropped  int        `json:"dropped,omitempty"` // see failurerecord.Record

	trend []failurerecord.Round
}

// A Failure describes one entry of the record.
type Failure struct {
	ID        string              `json:"id"`
	State     failurerecord.State `json:"state"`
	System    string              `json:"system"`
	Title     string              `json:"title"`
	Signature string              `json:"signature"`
	Known     string              `json:"known,omitempty"`
	Showed    bool                `json:"showed"` // in the round of the View
	Command   string              `json:"reproduce,omitempty" text:"whole"`
	// Commits is the range in which it appeared, or returned.
	Commits answers.Range `json:"commits,omitzero"`

	Facts   [][]string `json:"-"` // each has a label and a text
	Steps   string     `json:"-" text:"whole"`
	Listing string     `json:"-" text:"whole"` // the TOML that lists it as known
	Page    string     `json:"-" text:"whole"`

	system   failurerecord.System
	sample   checker.Failure
	evidence string // the directory of its reproducer; may be empty
}

// Coverage lists the fault types that a system has had in any test, and those that it has never had.
type Coverage struct {
	System   string                `json:"system"`
	Injected []string              `json:"injected"`
	Untested []record.SkippedFault `json:"untested"`
	Classes  []string              `json:"untested_classes,omitempty"`
}

// A View selects a part of a record. The zero View has everything, for a page in the results directory.
type View struct {
	Round   time.Time              // see failurerecord.Record.State
	Systems []failurerecord.System // nil for all
	Root    string                 // the results directory, relative to the page
}

// Of describes a record.
func Of(r *failurerecord.Record, v View) *Overview {
	o := &Overview{Failures: []Failure{}, Coverage: []Coverage{}, Dropped: r.Dropped, trend: r.Trend}
	selected := func(s failurerecord.System) bool { return v.Systems == nil || slices.Contains(v.Systems, s) }
	for _, e := range r.Sorted(v.Round) {
		if selected(e.System) {
			o.Failures = append(o.Failures, describe(r, e, v))
		}
	}
	for _, h := range r.Systems {
		c := Coverage{System: nameOf(r, h.System), Injected: slices.Sorted(maps.Keys(h.Injected)),
			Classes: h.UntestedClasses}
		for _, fault := range slices.Sorted(maps.Keys(h.Untested)) {
			c.Untested = append(c.Untested, record.SkippedFault{Fault: fault, Reason: h.Untested[fault]})
		}
		if selected(h.System) && len(c.Injected)+len(c.Untested)+len(c.Classes) > 0 {
			o.Coverage = append(o.Coverage, c)
		}
	}
	return o
}

// nameOf returns the name of a system, with its file if another has the same name.
func nameOf(r *failurerecord.Record, s failurerecord.System) string {
	twin := func(h *failurerecord.History) bool { return h.Name == s.Name && h.File != s.File }
	if s.File != "" && slices.ContainsFunc(r.Systems, twin) {
		return s.Name + " (" + s.File + ")"
	}
	return s.Name
}

func describe(r *failurerecord.Record, e *failurerecord.Entry, v View) Failure {
	sample, p := e.Failure(), e.Reproducer
	f := Failure{ID: e.ID, State: r.State(e, v.Round), System: nameOf(r, e.System), Title: sample.Title,
		Signature: sample.Signature, Known: sample.Known, Steps: p.Steps, sample: sample, evidence: r.Evidence(e),
		system: e.System, Showed: !e.CommandOnly() && !e.Last.At.Before(cmp.Or(v.Round, r.History(e.System).Latest))}
	fact := func(label, text string) {
		if text != "" {
			f.Facts = append(f.Facts, []string{label, text})
		}
	}
	fact("signature", f.Signature)
	fact("configuration", strings.Join(e.Subject().Configuration(), " "))
	fact("known", f.Known)
	fact("last good", when(e.LastGood))
	fact("first seen", when(&e.First))
	fact("returned", when(e.Returned))
	fact("last seen", when(&e.Last))
	if f.Commits.Bad = cmp.Or(e.Returned, &e.First).Commit; e.LastGood != nil && e.Fixed == nil {
		f.Commits.Good = e.LastGood.Commit
	}
	if e.Fixed != nil {
		fact("fixed by", when(&p.FirstPass))
	}
	fact("fixed", when(e.Fixed))
	if e.Runs > 0 {
		fact("rate", fmt.Sprintf("%d of %s since it first showed", e.Runs, format.Of(e.Of+e.Absent, "run")))
	}
	if len(sample.Suspects) > 0 && !sample.NeedsNoFault {
		fact("suspect", failure.SuspectText(sample.Suspects[0]))
	}
	fact("replays", replays(e))
	words := p.Command
	if p.Dir != "" {
		if f.Page = path.Join(v.Root, failurerecord.DirEvidence, p.Dir, "report.html"); words == nil {
			words = []string{"replay", r.Evidence(e)}
		}
		if p.Number > 1 && p.Command == nil {
			words = append(words, fmt.Sprint("--failure=", p.Number))
		}
	}
	for _, word := range words {
		f.Command = cmp.Or(f.Command, format.Quote(cmp.Or(p.Program, "coup"))) + " " + format.Quote(word)
	}
	if e.Fixed == nil {
		f.Listing = strings.TrimSpace(strings.Join(failure.Entries(e.Samples), "\n"))
	}
	return f
}

const minute = "2006-01-02 15:04 UTC"

func when(m *failurerecord.Moment) string {
	if m == nil || m.At.IsZero() {
		return ""
	}
	text := m.At.UTC().Format(minute)
	if m.Version != "" && m.Version != "unknown" {
		text += ", version " + m.Version
	}
	if m.Digest != "" {
		text += ", build " + m.Digest
	}
	commit, _, changed := strings.Cut(m.Commit, "+")
	if commit != "" {
		text += ", commit " + commit
	}
	if changed {
		text += " with uncommitted changes"
	}
	return text
}

// replays says what the reproducer has shown, and what is missing until the failure counts as fixed.
func replays(e *failurerecord.Entry) string {
	var sentences []string
	say := func(layout string, args ...any) { sentences = append(sentences, fmt.Sprintf(layout, args...)) }
	p := e.Reproducer
	if p.Hits+p.Misses > 0 {
		say("It showed in %d of %s on builds that had it.", p.Hits, format.Of(p.Hits+p.Misses, "replay"))
	}
	switch passes, runs, ok := e.Required(); {
	case e.CommandOnly():
		say("Only its command was recorded.")
	case e.Fixed != nil:
		say("On a changed build, %s in a row passed.", format.Of(p.Passes, "replay"))
	case !p.Exists():
		say("It has no reproducer until it shows again.")
	case !ok:
		say("Replays therefore cannot show that it is fixed.")
	case p.Passes >= passes && e.Absent < runs:
		say("Enough replays have passed. It must also be absent from %s.", format.Of(runs-e.Absent, "more run"))
	case p.Passes >= passes:
		say("Enough replays have passed. Its cells must also run to their end in one batch.")
	case p.Passes > 0:
		say("On a changed build, %d of the %d replays that a fix requires have passed.", p.Passes, passes)
	}
	if p.Problem != "" {
		say("The latest attempt proved nothing: %s.", strings.TrimSuffix(p.Problem, "."))
	}
	return strings.Join(sentences, " ")
}

// Counts returns text such as "1 new, 2 known", or "none".
func (o *Overview) Counts() string {
	counts := map[failurerecord.State]int{}
	for _, f := range o.Failures {
		counts[f.State]++
	}
	var parts []string
	for _, s := range failurerecord.States {
		if counts[s] > 0 {
			parts = append(parts, fmt.Sprint(counts[s], " ", s))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// Leading returns the most urgent failure that showed in the round and has a verdict, and its system. The failure is
// nil if there is none. o may be nil.
func (o *Overview) Leading(verdict record.Verdict) (*answers.Failure, failurerecord.System) {
	if o == nil {
		return nil, failurerecord.System{}
	}
	i := slices.IndexFunc(o.Failures, func(f Failure) bool {
		return f.Urgent() && f.Showed && f.sample.Verdict == verdict
	})
	if i < 0 {
		return nil, failurerecord.System{}
	}
	f := o.Failures[i]
	leading := &answers.Failure{Failure: f.sample, Commits: f.Commits, Command: f.Command, Page: f.Page,
		Status: fmt.Sprintf("%s in %s", statusOf[f.State], f.System)}
	if len(o.Failures) > 1 {
		leading.Status += "; all failures: " + o.Counts()
	}
	if checked, err := rundir.LoadVerdict(f.evidence); err == nil && f.evidence != "" {
		leading.Porcupine = answers.VisualizationOf(f.evidence, path.Dir(f.Page), checked, f.Signature)
	}
	return leading, f.system
}

var statusOf = map[failurerecord.State]string{
	failurerecord.New: "new", failurerecord.Back: "back after a fix", failurerecord.Open: "still open",
}

// Urgent reports whether somebody has to look at the failure.
func (f Failure) Urgent() bool {
	return f.State != failurerecord.Known && f.State != failurerecord.Fixed
}

// Line returns a short summary.
func (c Coverage) Line() string {
	line := fmt.Sprintf("%s has had %s, out of %d that its tests selected.", c.System,
		format.Of(len(c.Injected), "fault type"), len(c.Injected)+len(c.Untested))
	if len(c.Classes) > 0 {
		line += " It has had no fault of these classes: " + strings.Join(c.Classes, ", ") + "."
	}
	return line
}

// ByReason returns the names of the untested faults for each reason.
func (c Coverage) ByReason() map[string]string {
	names := map[string]string{}
	for _, f := range c.Untested {
		names[f.Reason] = strings.TrimPrefix(names[f.Reason]+", "+f.Fault, ", ")
	}
	return names
}
