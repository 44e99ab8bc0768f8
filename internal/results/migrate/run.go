package migrate

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/plaintext"
	"coup/nemesis"
)

// RunSchema is the schema of run.json and verdict.json.
const RunSchema = 1

// RunVersion is the record version of a run directory, and of verdict.json, which a later check may replace.
//
//   - Version 0 stores the findings about exits, logs and deadlines in run.json.
//   - Version 2, from release 0.7.0 to 0.10.0, has incidents.jsonl.
//   - Version 3 has today's names of faults and flags. It stores the facts that earlier versions may have only in
//     sentences, the effect, kind and load of each fault, and scripts in the place of rounds.
const RunVersion = 3

// A Run converts the files of one run directory.
type Run struct {
	version int
	names   func() runNames // reads the directory, which few conversions need
}

// runNames are the names that the user of a run has chosen.
type runNames struct {
	nodes  []string
	custom []string // the system's own faults
}

// OpenRun returns the converter for the run in dir, whose files have the given record version.
func OpenRun(dir string, version int) Run {
	return Run{version: version, names: sync.OnceValue(func() runNames { return readRunNames(dir) })}
}

// readRunNames ignores damaged files, which their own readers report. A series of runs has none of them.
func readRunNames(dir string) runNames {
	var info struct {
		Check struct {
			Members     []string
			Definitions map[string]string
		}
	}
	text, _ := plaintext.ReadFile(filepath.Join(dir, "run.json"))
	_ = json.Unmarshal(text, &info)
	names := runNames{nodes: info.Check.Members}
	for key := range info.Check.Definitions {
		if name, isFault := strings.CutPrefix(key, "fault."); isFault {
			names.custom = append(names.custom, name)
		}
	}
	directories, _ := os.ReadDir(filepath.Join(dir, "nodes"))
	for _, d := range directories {
		if d.IsDir() {
			names.nodes = append(names.nodes, d.Name())
		}
	}
	file, err := os.Open(filepath.Join(dir, "faults.jsonl"))
	if err != nil {
		return names
	}
	defer file.Close()
	events, _, _ := history.DecodeLines[nemesis.Event](file, file.Name())
	for _, e := range events {
		names.nodes = append(names.nodes, e.Targets...)
		if e.Custom() {
			names.custom = append(names.custom, e.Fault)
		}
	}
	return names
}

// HasIncidents reports whether the run has written incidents.jsonl.
func (r Run) HasIncidents() bool { return r.version > 0 }

// DecodeRunInfo decodes the text of the run.json or series.json at path. Its record_version stays as stored, because
// that also describes the other files of the run.
func DecodeRunInfo(path string, text []byte, into any) error {
	return decodeRunFile(path, text, into, Run.convertInfo)
}

// DecodeVerdict decodes the text of the verdict.json at path.
func DecodeVerdict(path string, text []byte, into any) error {
	return decodeRunFile(path, text, into, Run.convertVerdict)
}

// LacksFailures reports whether a verdict was stored before its symptoms were grouped into failures. That cannot be
// converted here, because it takes the judge.
func LacksFailures(verdict checker.Report) bool {
	return len(verdict.DistinctFailures) == 0 && slices.ContainsFunc(verdict.Reasons, func(r record.Reason) bool {
		return r.Verdict == record.Violation || r.Verdict == record.Unavailable
	})
}

func decodeRunFile(path string, text []byte, into any, convert func(Run, *runFile)) error {
	var header struct {
		Schema  int `json:"schema"`
		Version int `json:"record_version"`
	}
	switch err := json.Unmarshal(text, &header); {
	case err != nil:
		return fmt.Errorf("%s: %w", path, plaintext.RewordJSON(err))
	case header.Schema != RunSchema:
		return fmt.Errorf("%s has schema %d; this program reads schema %d", path, header.Schema, RunSchema)
	case header.Version < 0 || header.Version > RunVersion:
		return fmt.Errorf("%s has record version %d, but this program reads up to %d: use a newer coup", path,
			header.Version, RunVersion)
	}
	var f runFile
	if header.Version < RunVersion {
		f.err = json.Unmarshal(text, &f.fields)
		convert(OpenRun(filepath.Dir(path), header.Version), &f)
	}
	if f.changed && f.err == nil {
		text, f.err = json.Marshal(f.fields)
	}
	err := json.Unmarshal(text, into) // its error names the whole path of a field
	if err == nil {
		err = f.err
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, plaintext.RewordJSON(err))
	}
	return nil
}

func (r Run) convertInfo(f *runFile) {
	convertField(f, "command", func(words *[]string) { *words = currentArguments(*words) })
	convertField(f, "options", func(options *json.RawMessage) { *options = withLoads(currentOptions(*options)) })
	for _, key := range []string{"plan", "check", "scope", "added_scope", "window", "image_failures", "image_suspects"} {
		r.renameFaultsIn(f, key)
	}
	convertField(f, "check", func(check *jsonObject) { addParentRestartTime(*check) })
	convertField(f, "recipe", func(recipe *map[string]any) {
		if name, named := (*recipe)["name"].(string); named {
			(*recipe)["name"] = currentFaultName(name)
		}
	})
	var images []checker.Failure
	convertField(f, "image_failures", func(stored *[]storedImageFailure) {
		for i := range *stored {
			image := &(*stored)[i]
			for at, e := range r.Faults(image.Events) {
				image.Events[at] = Event{Event: e}
			}
			markFirstStart(&image.Failure)
			images = append(images, image.Failure)
		}
	})
	convertField(f, "findings", func(findings *[]record.Reason) {
		for i, finding := range *findings {
			// The facts of a crash image's failure are in its trials.
			if !slices.ContainsFunc(images, func(image checker.Failure) bool {
				return finding.Checker == checker.NameCrashPoints && finding.At == image.At
			}) {
				r.addAnomalies((*findings)[i : i+1])
			}
		}
	})
}

// addParentRestartTime completes the rules for exits in an object, which may be nil. A run that did not store how long
// it waited for a parent to restart its server had a fixed limit.
func addParentRestartTime(parent jsonObject) {
	if parent == nil || valueAt[any](parent, "processes", "parent_restart_ns") != nil {
		return
	}
	if parent["processes"] == nil {
		parent["processes"] = jsonObject{}
	}
	if rules := valueAt[jsonObject](parent, "processes"); rules != nil { // the reader reports anything else
		rules["parent_restart_ns"] = time.Minute
	}
}

// withLoads adds the missing loads to the schedule in a run's options. It leaves damaged options as they are, because
// only a replay needs them, and reports the damage.
func withLoads(options json.RawMessage) json.RawMessage {
	var f runFile
	f.err = json.Unmarshal(options, &f.fields)
	convertField(&f, "schedule", func(schedule *[]nemesis.Planned) { addLoads(*schedule) })
	if !f.changed || f.err != nil {
		return options
	}
	converted, _ := json.Marshal(f.fields) // what was decoded can be encoded
	return converted
}

// A storedImageFailure is an element of image_failures in run.json.
type storedImageFailure struct {
	checker.Failure
	Events []Event         `json:"events"`
	Trials json.RawMessage `json:"trials,omitempty"`
}

func (r Run) convertVerdict(f *runFile) {
	for _, key := range []string{"distinct_failures", "faults", "coverage", "impact", "recovery", "failovers", "scope",
		"recipe"} {
		r.renameFaultsIn(f, key)
	}
	completeCounts(f)
	convertField(f, "reasons", func(reasons *[]record.Reason) { r.addAnomalies(*reasons) })
	convertField(f, "distinct_failures", func(failures *[]checker.Failure) {
		for i := range *failures {
			markFirstStart(&(*failures)[i])
		}
	})
}

func (r Run) addAnomalies(reasons []record.Reason) {
	if slices.ContainsFunc(reasons, lacksAnomaly) {
		Reasons(reasons, r.names().nodes)
	}
}

// markFirstStart marks the suspects that hit the first start of the cluster, which had negative IDs instead.
func markFirstStart(f *checker.Failure) {
	for i, suspect := range f.Suspects {
		f.Suspects[i].FirstStart = suspect.FirstStart || suspect.ID < 0
	}
}
