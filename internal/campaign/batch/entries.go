package batch

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/plaintext"
	"coup/internal/present/archive"
	"coup/internal/run/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
)

// readEntries converts the decoded known_failures tables of a cell.
func readEntries(tables any) (entries []checker.KnownFailure, err error) {
	text, err := json.Marshal(tables)
	if err == nil {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.DisallowUnknownFields()
		err = plaintext.RewordJSON(decoder.Decode(&entries))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: write each entry as a table [[cells.%[1]s]] with the keys signature, link, and "+
			"optionally causes, log and strict: %w", failure.Table, err)
	}
	return entries, failure.Validate(entries)
}

// searches reports whether the cell is a run that continues after failures. Such a run accepts known failures itself.
func (c Cell) searches() bool {
	return c.KeepGoing || c.Command[0] == "run" && c.spec().Is("keep-going", "true")
}

// knownFlag returns the argument that passes the cell's entries to a command, after writing them into dir.
// That then reports the symptoms that they do not cover as failures of their own.
func (c Cell) knownFlag(command, dir string) ([]string, error) {
	if command == "check" || command == "sweep" && c.simulated() || len(c.Entries) == 0 {
		return nil, nil
	}
	if c.Program != "" && (command == "soak" || command == "sweep") { // an older coup lacks the flag there
		return nil, nil
	}
	path := filepath.Join(dir, "known.toml")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	text := strings.Join(failure.Format(c.Entries), "\n")
	return spec.New().With("known", path).Flags(), os.WriteFile(path, []byte(text), 0o644)
}

// acceptListed sets Listed if the cell's entries explain its failures. If too little was tested besides them, or
// something else is unexplained, it makes the cell inconclusive instead, and returns false.
func (r *Result) acceptListed(t outcome.Outcome, e Execution) (verdictStands bool) {
	if r.searches() {
		if t.Verdict == checker.Pass {
			r.Listed = links(t.DistinctFailures)
		}
		return true
	}
	links := r.listed(t)
	if doubts := judge.BesideKnown(t.AllReasons()); links != nil && len(doubts) > 0 && !r.AsExpected() {
		r.Verdict, r.Reasons = checker.Inconclusive, slices.Insert(r.Reasons, 0, doubts[0].Text)
		return false
	}
	why := shortfall(t, e)
	if links == nil || why == "" {
		r.Listed = links
		return true
	}
	if r.AsExpected() { // the cell exists to show this failure
		return true
	}
	text := fmt.Sprintf("All failures are known (%s), but too little was tested besides them: %s.",
		strings.Join(links, ", "), why)
	if r.Command[0] == "run" && !e.Interrupted {
		text += " Set keep-going = true to continue after them."
	}
	r.Verdict, r.Reasons = checker.Inconclusive, slices.Insert(r.Reasons, 0, text)
	return false
}

// testedEnough reports whether the failed run in dir may be accepted with a listed failure.
func testedEnough(dir string) bool {
	checked, err := rundir.LoadVerdict(dir)
	if err != nil {
		return false
	}
	var options runner.Options
	info, err := rundir.LoadInfo(dir)
	if err != nil || json.Unmarshal(info.Options, &options) != nil {
		return false
	}
	return outcome.OfRun(dir, checked).Shortfall(info.Timeline.End, options.Duration) == ""
}

// seedsCutShort says how many seeds of a sweep tested too little. It returns "" if the others had enough of its time.
func seedsCutShort(runs []outcome.Outcome) string {
	var total, tested time.Duration
	short := 0
	for _, run := range runs {
		total += run.Took
		if run.Verdict == checker.Pass || testedEnough(run.Dir) {
			tested += run.Took
		} else {
			short++
		}
	}
	if tested >= total/outcome.EnoughShare {
		return ""
	}
	return fmt.Sprintf("%d of %s ended early or had no fault", short, format.Of(len(runs), "seed"))
}

// shortfall says why a command has tested too little besides its known failures, or returns "".
func shortfall(t outcome.Outcome, e Execution) string {
	command := spec.Parse(e.Arguments)
	switch {
	case e.Interrupted: // without the failure, it would not have passed either
		return "it was interrupted"
	case t.Kind == outcome.Sweep:
		return cmp.Or(t.Untested(), seedsCutShort(t.Runs()))
	case command.Has("recipe"): // its duration is only a limit
		return t.Untested()
	case t.Kind == outcome.Soak:
		return t.Shortfall(t.Took, command.Duration("duration"))
	}
	return t.Shortfall(archive.At(t.Dir).Length, command.Duration("duration"))
}

// listed returns the links of the command's failures, or nil unless the cell's entries explain everything that went
// wrong.
func (c Cell) listed(t outcome.Outcome) []string {
	if c.searches() || t.Verdict != checker.Violation && t.Verdict != checker.Unavailable {
		return nil
	}
	failures := t.AllFailures()
	for _, run := range t.Runs() {
		if slices.ContainsFunc(run.Reasons, failure.IsSymptom) && len(run.DistinctFailures) == 0 {
			return nil
		}
	}
	if slices.ContainsFunc(t.AllReasons(), func(r checker.Reason) bool { return r.Verdict == checker.Harness }) {
		return nil
	}
	for i, f := range failures {
		if f.Known == "" { // the command has applied the entries of its system
			failure.Label(failures[i:i+1], c.Entries)
		}
	}
	return links(failures)
}

// links returns the distinct links of failures, or nil if one of them is not known.
func links(failures []checker.Failure) (links []string) {
	for _, f := range failures {
		if f.Known == "" {
			return nil
		}
		if !slices.Contains(links, f.Known) {
			links = append(links, f.Known)
		}
	}
	return links
}

// looseMatches returns a warning for each entry that has covered a failure only by an older signature. Nobody sees the
// output of the cell, which has the same warning.
func (r Report) looseMatches() (warnings []string) {
	for _, t := range r.Tests() {
		var failures []checker.Failure
		for _, s := range t.Sightings {
			if s.Failure.Known != t.Expected {
				failures = append(failures, s.Failure)
			}
		}
		for _, sentence := range failure.LooseMatches(failures, t.Known) {
			warnings = append(warnings, strings.TrimSuffix(sentence, "."))
		}
	}
	slices.Sort(warnings)
	return slices.Compact(warnings)
}
