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
	"coup/internal/judge/clusters"
	"coup/internal/judge/failure"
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
	return []string{"--known=" + path}, os.WriteFile(path, []byte(strings.Join(failure.Format(c.Entries), "\n")), 0o644)
}

// acceptListed sets Listed if the cell's entries explain its failures. If too little was tested besides them, or
// something else is unexplained, it makes the cell inconclusive instead, and returns false.
func (r *Result) acceptListed(t runSummary, arguments []string) (verdictStands bool) {
	if r.searches() {
		r.acceptSearch(t, arguments)
		return true
	}
	links := r.listed(t)
	if doubts := judge.BesideKnown(t.allReasons()); links != nil && len(doubts) > 0 && !r.AsExpected() {
		r.Verdict, r.Reasons = checker.Inconclusive, slices.Insert(r.Reasons, 0, doubts[0].Text)
		return false
	}
	why := cmp.Or(t.untested(), t.cutShort(arguments), t.seedsCutShort())
	if t.interrupted { // without the failure, it would not have passed either
		why = "it was interrupted"
	}
	if links == nil || why == "" {
		r.Listed = links
		return true
	}
	if r.AsExpected() { // the cell exists to show this failure
		return true
	}
	text := fmt.Sprintf("All failures are known (%s), but too little was tested besides them: %s.",
		strings.Join(links, ", "), why)
	if r.Command[0] == "run" && !t.interrupted {
		text += " Set keep-going = true to continue after them."
	}
	r.Verdict, r.Reasons = checker.Inconclusive, slices.Insert(r.Reasons, 0, text)
	return false
}

// acceptSearch sets Listed if a run with --keep-going found only known failures. A search cannot pass if they ended all
// of its clusters. If the batch has added the flag, it then demands only what it would demand without the flag.
func (r *Result) acceptSearch(t runSummary, arguments []string) {
	if t.Verdict == checker.Pass {
		r.Listed = links(t.Distinct)
	}
	if !r.KeepGoing || t.Verdict != checker.Inconclusive || t.interrupted || links(t.Distinct) == nil {
		return
	}
	for _, reason := range t.allReasons() {
		if reason.Checker != checker.NameCoverage || reason.In != "" {
			return
		}
	}
	if testedEnough(filepath.Join(t.Run, filepath.FromSlash(t.Distinct[0].In)), arguments) {
		r.Verdict, r.Listed, r.Reasons = t.Distinct[0].Verdict, links(t.Distinct), []string{t.Distinct[0].Title}
	}
}

// testedEnough reports whether the failed run in dir, which had these arguments, may be accepted with a listed failure.
func testedEnough(dir string, arguments []string) bool {
	checked, err := rundir.LoadVerdict(dir)
	one := runSummary{Run: dir, Stats: &checked.Stats}
	one.Coverage, _ = json.Marshal(checked.Coverage) // it was read from JSON
	return err == nil && one.untested() == "" && one.cutShort(arguments) == ""
}

// seedsCutShort says how many seeds of a sweep tested too little. It returns "" if the others had enough of its time.
func (t runSummary) seedsCutShort() string {
	var total, tested time.Duration
	runs, short := t.runs(), 0
	for _, run := range runs {
		total += run.Took
		if run.Verdict == checker.Pass || testedEnough(run.Dir, []string{"--duration=" + plannedFor(run.Dir).String()}) {
			tested += run.Took
		} else {
			short++
		}
	}
	if tested >= total/clusters.EnoughShare {
		return ""
	}
	return fmt.Sprintf("%d of %s ended early or had no fault", short, format.Of(len(runs), "seed"))
}

// plannedFor returns the planned duration of the run in dir, or 0 if it is unknown.
func plannedFor(dir string) time.Duration {
	var options runner.Options
	if info, err := rundir.LoadInfo(dir); err != nil || json.Unmarshal(info.Options, &options) != nil {
		return 0
	}
	return options.Duration
}

// cutShort says how early a run or soak with these arguments ended. It returns "" if it lasted long enough.
func (t runSummary) cutShort(arguments []string) string {
	command := spec.Parse(arguments)
	planned := command.Duration("duration")
	lasted := t.Took
	if t.Windows == nil {
		lasted = archive.At(t.Run).Length
	}
	if lasted >= planned/clusters.EnoughShare || command.Has("recipe") { // a recipe's duration is only a limit
		return ""
	}
	return fmt.Sprintf("it ended after %s of %s", format.Time(lasted), format.Time(planned))
}

// listed returns the links of the command's failures, or nil unless the cell's entries explain everything that went
// wrong.
func (c Cell) listed(t runSummary) []string {
	if c.searches() || t.Verdict != checker.Violation && t.Verdict != checker.Unavailable {
		return nil
	}
	failures := slices.Clone(t.Distinct)
	for _, run := range t.runs() {
		failures = append(failures, run.DistinctFailures...)
		if slices.ContainsFunc(run.Reasons, failure.IsSymptom) && len(run.DistinctFailures) == 0 {
			return nil
		}
	}
	if slices.ContainsFunc(t.allReasons(), func(r checker.Reason) bool { return r.Verdict == checker.Harness }) {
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

// allReasons returns the reasons of the command, and those of the runs of a sweep.
func (t runSummary) allReasons() (reasons []checker.Reason) {
	for _, raw := range t.Reasons {
		var reason checker.Reason
		_ = json.Unmarshal(raw, &reason) // a plain string has no verdict
		reasons = append(reasons, reason)
	}
	for _, run := range t.runs() {
		reasons = append(reasons, run.Reasons...)
	}
	return reasons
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
