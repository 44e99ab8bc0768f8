package batch

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/failure"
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
			"optionally causes and log: %w", failure.Table, err)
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
