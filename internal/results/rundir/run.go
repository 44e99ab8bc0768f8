// Package rundir stores the records of runs. During a run, a [Run] writes the history, the fault events, the incidents
// and the nodes' status to a directory. [Read] returns them as a [Record], without interpreting them.
package rundir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/atomicfile"
	"coup/internal/format"
	"coup/internal/results/migrate"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// Schema is the version of run.json and verdict.json.
const Schema = migrate.RunSchema

// RecordVersion is the version of the records that a run or a check writes.
const RecordVersion = migrate.RunVersion

// The files in a run's directory.
const (
	FileInfo         = "run.json"
	FileHistory      = "history.jsonl"
	FileFaults       = "faults.jsonl"
	FileIncidents    = "incidents.jsonl"
	FileObservations = "nodes/status.jsonl"
	FileLooks        = "earlier.jsonl" // a soak window's reads of earlier windows' data
	FileVerdict      = "verdict.json"
	DirPages         = "linearizability"
	DirWindows       = "windows"
)

// FileLive holds the progress of a run. It exists only while the run is in progress.
const FileLive = "live.json"

// FileSoak is the machine-readable result of a soak.
const FileSoak = "soak.json"

// FileSeries describes a series of runs, such as a sweep, in the format of run.json.
const FileSeries = "series.json"

// FileClusters lists the clusters of a search, whose directories are next to its own.
const FileClusters = "clusters.json"

// nameLayout is the format of the time in the name of a run's directory.
const nameLayout = "20060102T150405Z"

// A Run writes the records of a run in progress to its directory. It is not safe for concurrent use.
type Run struct {
	dir          string
	files        []*os.File
	history      *history.Writer
	faults       *json.Encoder
	observations *json.Encoder
	looks        *json.Encoder            // nil until the first Look
	lines        map[string]int           // written to each file so far
	logSizes     map[int]map[string]int64 // see Info
}

// Create creates the directory <root>/<name>/<UTC time>, writes run.json into it, and points <root>/latest to it.
func Create(root string, info Info) (*Run, error) {
	r, err := CreateAside(root, info)
	if err == nil {
		PointTo(root, r.dir)
	}
	return r, err
}

// CreateAside is like [Create], but leaves <root>/latest unchanged.
func CreateAside(root string, info Info) (*Run, error) {
	parent := filepath.Join(root, info.Name)
	dir, err := MakeDirectory(parent, info.Started)
	if err != nil {
		return nil, fmt.Errorf("results cannot be written to %s (%w): choose another directory with --results", root, err)
	}
	r := &Run{dir: dir, lines: map[string]int{}, logSizes: map[int]map[string]int64{}}
	open := func(name string) *os.File {
		file, failure := r.open(name)
		err = errors.Join(err, failure)
		return file
	}
	events, faults, observations := open(FileHistory), open(FileFaults), open(FileObservations)
	if open(FileIncidents); err == nil {
		markUnderWay(events)
		err = r.Update(info)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("results cannot be written to %s: %w", dir, err), r.Close())
	}
	r.history, r.faults, r.observations = history.NewWriter(events), newEncoder(faults), newEncoder(observations)
	return r, nil
}

// open creates a new file in the run's directory.
func (r *Run) open(name string) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(r.dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o644)
	if err == nil {
		r.files = append(r.files, file)
	}
	return file, err
}

// CreateSeries creates the directory <root>/<name>/<UTC time> for a series of runs, which Create then creates inside
// it.
func CreateSeries(root, name string, at time.Time) (string, error) {
	dir, err := MakeDirectory(filepath.Join(root, name), at)
	if err != nil {
		return "", fmt.Errorf("results cannot be written to %s (%w): choose another directory with --results", root, err)
	}
	PointTo(root, dir)
	return filepath.Abs(dir)
}

// MakeDirectory creates a new directory that is named after a time. Runs that start in the same second get a numeric
// suffix.
func MakeDirectory(parent string, at time.Time) (string, error) {
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return "", err
	}
	name := filepath.Join(parent, at.UTC().Format(nameLayout))
	for n := 1; ; n++ {
		dir := name
		if n > 1 {
			dir = fmt.Sprintf("%s-%d", name, n)
		}
		err := os.Mkdir(dir, 0o755)
		if errors.Is(err, os.ErrExist) {
			continue
		}
		if err == nil {
			err = os.Mkdir(filepath.Join(dir, "nodes"), 0o755)
		}
		return dir, err
	}
}

// Dir returns the run's directory.
func (r *Run) Dir() string { return r.dir }

// Update replaces run.json.
func (r *Run) Update(info Info) error {
	info.Schema, info.RecordVersion, info.Lines, info.LogSizes = Schema, RecordVersion, r.lines, r.logSizes
	return WriteState(filepath.Join(r.dir, FileInfo), info.Redacted())
}

// History appends an event to the history and assigns its index. It removes the secrets from the event's messages.
func (r *Run) History(e *history.Event) error {
	RedactEvent(e)
	r.lines[FileHistory]++
	return r.history.Append(e)
}

// Fault appends a fault event, without buffering.
func (r *Run) Fault(e nemesis.Event) error {
	r.lines[FileFaults]++
	r.markLogs(e)
	if e.Phase == nemesis.Install {
		e.Effect = catalogue.EffectOf(e)
	}
	if e.Reason != "" && e.Result != nemesis.ResultSkipped {
		e.HungShutdown = new(e.ShutdownHung())
	}
	if err := r.faults.Encode(e); err != nil {
		return fmt.Errorf("writing the faults: %w", err)
	}
	return nil
}

// Observation appends a node's status, without buffering.
func (r *Run) Observation(o record.Observation) error {
	r.lines[FileObservations]++
	if err := r.observations.Encode(o); err != nil {
		return fmt.Errorf("writing the observations: %w", err)
	}
	return nil
}

// Look appends a read of an earlier window's data, without buffering.
func (r *Run) Look(look record.Look) error {
	if r.looks == nil {
		file, err := r.open(FileLooks)
		if err != nil {
			return err
		}
		r.looks = json.NewEncoder(file)
	}
	r.lines[FileLooks]++
	RedactEvent(&look.Again)
	return r.looks.Encode(look)
}

// Flush writes the buffered history to its file. Call it when the run becomes idle.
func (r *Run) Flush() error { return r.history.Flush() }

// Close flushes and closes the run's files, and keeps the directory. It is idempotent.
func (r *Run) Close() error {
	var err error
	if len(r.files) > 0 {
		_ = os.Remove(filepath.Join(r.dir, FileLive)) // a run without an observer has none
	}
	if r.history != nil && len(r.files) > 0 {
		err = r.history.Flush()
	}
	for _, file := range r.files {
		err = errors.Join(err, file.Close())
	}
	r.files = nil
	return err
}

// WriteJSON atomically replaces a file with v encoded as JSON, without secrets.
func WriteJSON(path string, v any) error {
	return WriteWhole(path, func(w io.Writer) error { return EncodeJSON(w, v) })
}

// WriteState is like [WriteJSON], but redacts nothing. It is for data that must be read back exactly, and that has no
// secrets or is temporary.
func WriteState(path string, v any) error {
	return WriteWhole(path, func(w io.Writer) error { return encodeIndented(w, v) })
}

// EncodeJSON writes v as indented JSON, without secrets.
func EncodeJSON(w io.Writer, v any) error { return encodeIndented(redactingWriter{w}, v) }

// encodeIndented escapes characters that could control a terminal, because people also view the output.
func encodeIndented(w io.Writer, v any) error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return err
	}
	_, err := w.Write(format.EscapeJSON(text.Bytes()))
	return err
}

// WriteWhole atomically replaces a file with the output of write.
func WriteWhole(path string, write func(io.Writer) error) error {
	return atomicfile.Write(path, 0o644, func(file *os.File) error { return write(file) })
}
