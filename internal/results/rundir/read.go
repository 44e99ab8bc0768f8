package rundir

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/nemesis"
)

// A Record is everything that a run has recorded.
type Record struct {
	Dir          string // holds the nodes' logs, which are too large to load
	Info         Info
	Ops          []history.Op
	Faults       []nemesis.Event
	Observations []record.Observation
	Looks        []record.Look
	Incidents    []record.Incident
	// ImageHistories has the histories of the crash images with wrong data, by the names of their files.
	ImageHistories map[string][]history.Op

	UnderWay   bool     // the run is still in progress
	Damage     []string // data that is missing, as after a kill
	Corruption []error  // files that are missing or malformed
	Changed    []string // files that differ from their seals
}

// Read reads the record of the run in dir, as far as its files are intact. An error means that dir is not a run
// directory, or has a format that this version cannot read.
func Read(dir string) (Record, error) {
	info, err := LoadInfo(dir)
	if err != nil {
		return Record{}, err
	}
	return read(dir, info), nil
}

// ReadEvents is like [Read], for a record that is not to be judged. It has only the operations that were invoked in a
// period, and none if that is nil.
func ReadEvents(dir string, period *record.Span) (Record, error) {
	info, err := LoadInfo(dir)
	if err != nil {
		return Record{}, err
	}
	r := Record{Dir: dir, Info: info}
	if period != nil {
		// A check reports damage.
		recorded, _ := history.ReadOpsBetween(filepath.Join(dir, FileHistory), period.From, period.To)
		r.Ops = recorded.Ops
	}
	r.readBesideHistory()
	return r, nil
}

func read(dir string, info Info) Record {
	r := Record{Dir: dir, Info: info, UnderWay: info.Ended == nil && UnderWay(dir)}
	recorded, err := history.ReadOps(filepath.Join(dir, FileHistory))
	r.Ops = recorded.Ops
	r.noteDamage(FileHistory, recorded.Torn, recorded.Events, err)
	if recorded.Untimed {
		r.Corruption = append(r.Corruption, fmt.Errorf("the faults have times, but the events in %s do not", FileHistory))
	}
	r.readBesideHistory()
	if migrate.OpenRun(dir, info.RecordVersion).HasIncidents() && info.Ended == nil && !r.UnderWay {
		r.searchRest()
	}
	r.readImageHistories()
	r.Changed = changed(dir, info)
	return r
}

// readBesideHistory reads what happened to the nodes, and converts it and the operations to today's form.
func (r *Record) readBesideHistory() {
	stored := migrate.OpenRun(r.Dir, r.Info.RecordVersion)
	stored.Operations(r.Ops)
	r.Faults = stored.Faults(readPart[migrate.Event](r, FileFaults))
	r.Observations = migrate.Observations(readPart[migrate.Observation](r, FileObservations))
	if r.Info.Lines[FileLooks] > 0 || isThere(filepath.Join(r.Dir, FileLooks)) {
		r.Looks = readPart[record.Look](r, FileLooks)
	}
	if stored.HasIncidents() {
		r.Incidents = readPart[record.Incident](r, FileIncidents)
		stored.Incidents(r.Incidents)
	}
}

// readPart reads one file of a record, and notes its damage there.
func readPart[T any](r *Record, name string) []T {
	values, torn, err := ReadLines[T](filepath.Join(r.Dir, name))
	r.noteDamage(name, torn, len(values), err)
	return values
}

func (r *Record) noteDamage(name string, torn bool, lines int, err error) {
	switch missing := r.Info.Lines[name] - lines; {
	case torn:
		r.Damage = append(r.Damage, fmt.Sprintf("The last line of %s is incomplete.", name))
	case missing > 0 && err == nil:
		r.Damage = append(r.Damage, fmt.Sprintf("%s has lost %d of its %d lines.", name, missing, r.Info.Lines[name]))
	}
	if err != nil {
		r.Corruption = append(r.Corruption, err)
	}
}

// FaultsSoFar returns a record of the run in progress that has only its description and its faults.
func (r *Run) FaultsSoFar(info Info) Record {
	info.LogSizes = r.logSizes
	partial := Record{Dir: r.dir, Info: info, UnderWay: true}
	partial.Faults = readPart[nemesis.Event](&partial, FileFaults)
	return partial
}

// ScanEvents passes a run's history to yield as [history.Scan] does, without checking that the events are consistent.
// torn reports whether the last line was truncated.
func ScanEvents(dir string, yield func([]history.Event) error) (torn bool, err error) {
	path := filepath.Join(dir, FileHistory)
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	return history.Scan(file, path, yield)
}

// LoadFaults reads a run's run.json and its fault events. It ignores a truncated last line.
func LoadFaults(dir string) (Info, []nemesis.Event, error) {
	info, err := LoadInfo(dir)
	if err != nil {
		return Info{}, nil, err
	}
	events, _, err := ReadLines[migrate.Event](filepath.Join(dir, FileFaults))
	return info, migrate.OpenRun(dir, info.RecordVersion).Faults(events), err
}

// LoadInfo reads the run.json in dir.
func LoadInfo(dir string) (Info, error) {
	path := filepath.Join(dir, FileInfo)
	var info Info
	text, err := plaintext.ReadFile(path)
	if err != nil && isThere(path) {
		return info, err
	}
	if err != nil && isThere(filepath.Join(filepath.Dir(path), FileVerdict)) {
		return info, fmt.Errorf("%s is a series of runs: name one of the runs that its report links to", filepath.Dir(path))
	}
	if err != nil {
		return info, fmt.Errorf("%s is not a run directory: %w", filepath.Dir(path), err)
	}
	err = migrate.DecodeRunInfo(path, text, &info)
	return info, err
}

// LoadSeries reads the series.json in dir.
func LoadSeries(dir string) (info Info, err error) {
	path := filepath.Join(dir, FileSeries)
	var text json.RawMessage
	if err := ReadBounded(path, "plan", MaxSteps, &text); err != nil {
		return info, fmt.Errorf("%s: %w", path, err)
	}
	err = migrate.DecodeRunInfo(path, text, &info)
	return info, err
}

// ReadLines reads a file with one JSON value per line. It skips an unterminated last line, and reports that in torn.
func ReadLines[T any](path string) (values []T, torn bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, false, err
	}
	defer file.Close()
	return history.DecodeLines[T](file, path)
}

// KnownFailures returns the failures that the run in dir lists as known, or nil if it cannot be read.
func KnownFailures(dir string) []checker.KnownFailure {
	info, _ := LoadInfo(dir)
	return info.Known
}

// OneSetOfNodes reports whether the nodes of the run in dir were pods or endpoints, which coup cannot start again.
func OneSetOfNodes(dir string) bool {
	info, _ := LoadInfo(dir)
	return info.Environment == "kubernetes" || len(info.Endpoints) > 0
}
