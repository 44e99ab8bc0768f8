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
	"coup/internal/judge/failure"
	"coup/internal/present/archive"
)

// readEntries converts the decoded known_failures tables of a cell.
func readEntries(tables any) (entries []checker.KnownFailure, err error) {
	text, err := json.Marshal(tables)
	if err == nil {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(&entries)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: write each entry as a table [[cells.%[1]s]] with the keys signature, link, and "+
			"optionally causes, log and strict: %w", failure.Table, err)
	}
	return entries, failure.Validate(entries)
}

// searches reports whether the cell is a run that continues after failures. Such a run accepts known failures itself.
func (c Cell) searches() bool {
	return c.Command[0] == "run" && slices.Contains(c.Command, "--keep-going=true")
}

// knownFlag returns the argument that passes the cell's entries to a run, after writing them into dir. The run then
// reports the symptoms that they do not cover as failures of their own.
func (c Cell) knownFlag(dir string) ([]string, error) {
	if c.Command[0] != "run" || len(c.Entries) == 0 {
		return nil, nil
	}
	path := filepath.Join(dir, "known.toml")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return []string{"--known=" + path}, os.WriteFile(path, []byte(strings.Join(failure.Format(c.Entries), "\n")), 0o644)
}

// enoughShare is the part of its duration that a cell must have lasted to be accepted with a listed failure. A search
// requires as much.
const enoughShare = 4

// acceptListed sets Listed if the cell's entries explain its failures. If too little was tested besides them, it
// makes the cell inconclusive instead, and returns false.
func (r *Result) acceptListed(t runSummary, arguments []string) (verdictStands bool) {
	links := r.listed(t)
	why := cmp.Or(t.untested(), t.cutShort(arguments))
	if links == nil || why == "" {
		r.Listed = links
		return true
	}
	if r.AsExpected() { // the cell exists to show this failure
		return true
	}
	text := fmt.Sprintf("All failures are known (%s), but too little was tested besides them: %s.",
		strings.Join(links, ", "), why)
	if r.Command[0] == "run" {
		text += " Set keep-going = true to continue after them."
	}
	r.Verdict, r.Reasons = checker.Inconclusive, slices.Insert(r.Reasons, 0, text)
	return false
}

// cutShort says how early a run or soak with these arguments ended. It returns "" if it lasted long enough.
func (t runSummary) cutShort(arguments []string) string {
	var planned time.Duration
	for _, a := range arguments {
		if value, is := strings.CutPrefix(a, "--duration="); is {
			planned, _ = time.ParseDuration(value) // the command has accepted it
		}
	}
	lasted := t.Took
	if t.Windows == nil {
		lasted = archive.At(t.Run).Length
	}
	if lasted >= planned/enoughShare || hasFlag(arguments, "recipe") { // the duration of a recipe is only a limit
		return ""
	}
	return fmt.Sprintf("it ended after %s of %s", format.Time(lasted), format.Time(planned))
}

// listed returns the links of the command's failures, or nil unless the cell's entries explain everything that went
// wrong.
func (c Cell) listed(t runSummary) (links []string) {
	if c.searches() || t.Verdict != checker.Violation && t.Verdict != checker.Unavailable {
		return nil
	}
	var reasons []checker.Reason
	for _, raw := range t.Reasons {
		var reason checker.Reason
		_ = json.Unmarshal(raw, &reason) // a plain string has no verdict
		reasons = append(reasons, reason)
	}
	failures := slices.Clone(t.Distinct)
	for _, run := range t.runs() {
		reasons, failures = append(reasons, run.Reasons...), append(failures, run.DistinctFailures...)
		if slices.ContainsFunc(run.Reasons, failure.IsSymptom) && len(run.DistinctFailures) == 0 {
			return nil
		}
	}
	if slices.ContainsFunc(reasons, func(r checker.Reason) bool { return r.Verdict == checker.Harness }) {
		return nil
	}
	failure.Label(failures, c.Entries)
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
