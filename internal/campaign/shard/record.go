package shard

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/series"
	"coup/internal/format"
	"coup/internal/plaintext"
	"coup/internal/results/failurerecord"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
	"coup/internal/spec"
)

// Dir is the subdirectory of the results directory that holds the shards' records.
const Dir = "shards"

// A Record holds a shard's result. It is written when the shard starts and again when it ends, so that a killed shard
// can be detected. A batch also writes it after each cell.
type Record struct {
	Schema  int       `json:"schema"`
	Shard   Shard     `json:"shard"`
	Command []string  `json:"command"` // coup's arguments for the whole sweep, without --shard and --results
	Program string    `json:"program"` // SHA-256 of the coup binary
	Machine string    `json:"machine"`
	Began   time.Time `json:"began"`
	// Round identifies one execution of all shards, since the same shards may run every night.
	Round      string          `json:"round,omitempty"`
	First      uint64          `json:"first"` // the shard's first seed
	Seeds      int             `json:"seeds"`
	Everything bool            `json:"everything"`       // all faults were selected
	Ended      bool            `json:"ended"`            // it completed all of its seeds
	Sweep      json.RawMessage `json:"sweep,omitempty"`  // simulator only: the output of `coup sweep --json`
	Series     *series.Report  `json:"series,omitempty"` // real nodes only
	Cells      *batch.Report   `json:"cells,omitempty"`  // coup batch only
	Times      int             `json:"-"`                // how many times the shard was started in its round

	// Batch is the directory of the shard's batch, relative to the results directory and with slashes.
	Batch   string `json:"batch,omitempty"`
	Resumed int    `json:"resumed,omitempty"` // how many times the batch was continued after an interruption

	// Profile is a digest of the cells of all shards. The shares of different profiles do not add up to either.
	Profile string `json:"profile,omitempty"`
	// Resolved has the settings of a sweep with their defaults, which depend on the system and the environment.
	Resolved spec.Key `json:"resolved,omitempty"`
	// Test is what a sweep adds to the record of failures.
	Test *failurerecord.Test `json:"record,omitempty"`

	results string // the results directory from which the record was read; empty if it is not in one
}

// NewRecord returns the initial record of the shard that named specifies, and the index of its first item. items is
// the total for all shards, and noun names them in errors.
func NewRecord(command []string, named string, items int, noun string) (r *Record, from int, err error) {
	part, err := Parse(named, os.Getenv)
	if err != nil {
		return nil, 0, err
	}
	if part.Of > items {
		return nil, 0, fmt.Errorf("there are fewer %s (%d) than shards (%d)", noun, items, part.Of)
	}
	program, err := os.Executable()
	if err != nil {
		return nil, 0, fmt.Errorf("locate the coup executable: %w", err)
	}
	from, to := part.Range(items)
	machine, _ := os.Hostname() // only for display
	r = &Record{Shard: part, Command: command, Machine: machine, Began: time.Now().UTC(), Seeds: to - from}
	if p := rundir.ProgramAt(program); p != nil {
		r.Program = p.SHA256
	}
	return r, from, nil
}

// Write stores the record in a results directory, replacing any earlier record of the same shard.
func (r Record) Write(results string) error {
	dir := filepath.Join(results, Dir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	r.Schema = migrate.Shard.Version
	return rundir.WriteJSON(r.path(results), r)
}

func (r Record) path(results string) string {
	return filepath.Join(results, Dir, fmt.Sprintf("%s-%d-of-%d.json", r.Command[0], r.Shard.Number, r.Shard.Of))
}

var isRecord = regexp.MustCompile(`^[a-z]+-\d+-of-\d+\.json$`)

// Read searches the directories recursively, and returns one record for each shard of the latest round. left has
// messages about the ignored records: damaged ones, and those of other rounds.
func Read(dirs []string) (all []Record, left []string, err error) {
	for _, directory := range dirs {
		err := filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && (entry.Name() == "runs" || entry.Name() == failurerecord.DirEvidence) && path != directory:
				return filepath.SkipDir
			case entry.IsDir(), !isRecord.MatchString(entry.Name()):
				return nil
			}
			r, err := read(path)
			if err != nil { // its shard counts as missing
				left = append(left, err.Error())
				return nil
			}
			all = append(all, r)
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	if len(all) == 0 {
		return nil, left, nil
	}
	latest := slices.MaxFunc(all, func(a, b Record) int { return a.Began.Compare(b.Began) })
	found := len(all)
	all = slices.DeleteFunc(all, func(r Record) bool {
		return r.Shard.Of != latest.Shard.Of || !r.sameTest(latest) ||
			r.Round != latest.Round || r.Profile != latest.Profile
	})
	if others := found - len(all); others > 0 {
		left = append(left, fmt.Sprintf("%s from other sweeps, profiles, jobs or builds of coup; only the latest is used",
			format.Of(others, "shard")))
	}
	times := make(map[Shard]int)
	for _, r := range all {
		times[r.Shard]++
	}
	slices.SortStableFunc(all, func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.Shard.Number, b.Shard.Number), cmp.Compare(rank(a), rank(b)), b.Began.Compare(a.Began))
	})
	all = slices.CompactFunc(all, func(a, b Record) bool { return a.Shard == b.Shard })
	for i := range all {
		all[i].Times = times[all[i].Shard]
	}
	return all, left, nil
}

// sameTest reports whether one build of coup ran both shards, with any spelling of the same command.
func (r Record) sameTest(other Record) bool {
	sameCommand := spec.Parse(r.Command).Equal(spec.Parse(other.Command))
	sameSettings := len(r.Resolved) > 0 && r.Resolved.Equal(other.Resolved, nil)
	return r.Program == other.Program && (sameCommand || sameSettings)
}

func read(path string) (r Record, err error) {
	text, err := plaintext.ReadFile(path)
	if err != nil {
		return r, err
	}
	if err := plaintext.RewordJSON(json.Unmarshal(text, migrate.Shard.Into(&r))); err != nil {
		return r, fmt.Errorf("%s: %w", path, err)
	}
	if r.Shard.Of < 1 || r.Shard.Number < 1 || r.Shard.Number > r.Shard.Of || len(r.Command) == 0 {
		return r, fmt.Errorf("%s is not a shard record that this version of coup can read", path)
	}
	if !filepath.IsLocal(filepath.FromSlash(r.Batch)) {
		r.Batch = ""
	}
	for _, dir := range []string{filepath.Dir(path), filepath.Dir(filepath.Dir(path))} { // see Begin for the latter
		if r.results == "" && filepath.Base(dir) == Dir {
			r.results = filepath.Dir(dir)
		}
	}
	return r, nil
}

// rank orders the records of a shard that ran several times. A failure comes first, even if a later attempt passed, and
// then a complete run.
func rank(r Record) int {
	switch {
	case r.failed() && r.Ended:
		return 0
	case r.failed():
		return 1
	case r.Ended:
		return 2
	}
	return 3
}

// failed reports whether the shard found a failure of the system under test.
func (r Record) failed() bool {
	verdict := record.Pass
	var simulated struct {
		Failed int `json:"failed"`
	}
	switch {
	case json.Unmarshal(r.Sweep, &simulated) == nil && simulated.Failed > 0:
		return true
	case r.Series != nil:
		verdict = r.Series.Verdict
	case r.Cells != nil:
		verdict = r.Cells.Verdict
	}
	return verdict == record.Violation || verdict == record.Unavailable
}

// Missing returns the shards that have no complete record.
func Missing(all []Record) (missing []Shard) {
	if len(all) == 0 {
		return nil
	}
	for n := 1; n <= all[0].Shard.Of; n++ {
		s := Shard{n, all[0].Shard.Of}
		if !slices.ContainsFunc(all, func(r Record) bool { return r.Shard == s && r.Ended }) {
			missing = append(missing, s)
		}
	}
	return missing
}
