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

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/plaintext"
	"coup/internal/results/archive"
	"coup/internal/results/rundir"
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
			"optionally causes, mechanism, log and strict: %w", failure.Table, err)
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
	path := filepath.Join(dir, "known.toml")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	text := strings.Join(failure.Format(c.Entries), "\n")
	return spec.New().With("known", path).Flags(), os.WriteFile(path, []byte(text), 0o644)
}

// withFacts returns the outcome of the cell's command with the facts that its output lacks.
func (c Cell) withFacts(t outcome.Outcome, e Execution) outcome.Outcome {
	t.Interrupted = e.Interrupted
	t.Searched = c.searches()
	if command := spec.Parse(e.Arguments); !command.Has("recipe") { // the duration of a recipe is only a limit
		t.Planned = command.Duration("duration")
	}
	switch t.Kind {
	case outcome.Run:
		t.Lasted = archive.At(t.Dir).Length
	case outcome.Soak:
		t.Lasted = t.Took
	case outcome.Sweep:
		t.Parts = slices.Clone(t.Parts)
		for i, run := range t.Parts {
			if run.Verdict != record.Pass {
				t.Parts[i] = withStoredFacts(run)
			}
		}
	}
	return t
}

// withStoredFacts is like withFacts, for a run of a sweep. One whose records are unreadable counts as interrupted.
func withStoredFacts(run outcome.Outcome) outcome.Outcome {
	var options runner.Options
	checked, noVerdict := rundir.LoadVerdict(run.Dir)
	info, noInfo := rundir.LoadInfo(run.Dir)
	run.Interrupted = cmp.Or(noVerdict, noInfo, json.Unmarshal(info.Options, &options)) != nil
	run.Coverage = checked.Coverage
	run.Lasted = info.Timeline.End
	run.Planned = options.Duration
	return run
}

// looseMatches returns a warning for each entry that has covered a failure only by a less precise signature.
// Nobody sees the output of the cell, which has the same warning.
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
