// Package report writes and reads the directory of a run.
//
// During a run, a [Run] records the history, the fault events and the nodes' status. [Load] reads these records back as
// evidence for the checkers, and [Check] checks them and writes the reports: verdict.json and junit.xml for programs,
// and report.html and summary.md for people. A [Series] is the report of many runs, such as a sweep.
package report

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/exits"
	"coup/internal/judge/startup"
	"coup/nemesis"
)

// Info is the content of run.json: what was run, and how. The file is rewritten at the start of each phase, so that it
// shows how far a killed run got.
type Info struct {
	Schema      int               `json:"schema"` // 1
	Name        string            `json:"name"`
	Seed        uint64            `json:"seed"`
	Command     []string          `json:"command"`           // the command line as typed
	Environment string            `json:"environment"`       // "docker", "netns", "hosts" or "sim"
	Versions    map[string]string `json:"versions"`          // of "go", "coup" and the system under test
	Program     *Program          `json:"program,omitempty"` // the binary that real nodes ran
	// Server is the product's own program, for a system file whose nodes may start through a script.
	Server  *Program        `json:"server,omitempty"`
	Options json.RawMessage `json:"options,omitempty"` // the effective options, including defaults
	Fsync   string          `json:"fsync,omitempty"`   // what a node's fsync does, if it does not reach a disk
	Plan    []checker.Plan  `json:"plan"`              // one per fault type
	Recipe  *Recipe         `json:"recipe,omitempty"`
	Stalls  []checker.Span  `json:"stalls,omitempty"` // see checker.Evidence
	Jumps   []checker.Jump  `json:"clock_jumps,omitempty"`
	Check   CheckOptions    `json:"check"`
	Scope   checker.Scope   `json:"scope,omitzero"` // see checker.Evidence
	Started time.Time       `json:"started"`
	// AddedScope is what the additional clusters of a default run have tested; see Supplement.
	AddedScope *checker.Scope `json:"added_scope,omitempty"`
	// RecordVersion is the version of the run's records. It is 0 in runs without incidents.
	RecordVersion int `json:"record_version,omitempty"`
	// Extension is the user's program that defined the workload. It is nil for a built-in workload.
	Extension *Extension `json:"extension,omitempty"`
	// Endpoints describes the nodes if they are endpoints.
	Endpoints []record.Endpoint `json:"endpoints,omitempty"`
	// UTCOffset is the offset of the local time zone at the start, in seconds east of UTC. It is nil in older runs.
	UTCOffset *int `json:"utc_offset_s,omitempty"`
	// Clock is the wall-clock time at which the run's clock was zero. All times in the run's records are relative to
	// it.
	Clock    time.Time        `json:"clock,omitzero"`
	Ended    *time.Time       `json:"ended,omitempty"` // nil if the run was killed
	Timeline checker.Timeline `json:"timeline"`
	Problems []string         `json:"problems,omitempty"` // harness errors
	Findings []checker.Reason `json:"findings,omitempty"` // the runner's own findings, which no other file records
	// SetupError is set if the run ended because its cluster never worked.
	SetupError *startup.Facts `json:"setup_error,omitempty"`
	// Known lists the failures that were known when the run started.
	Known    []checker.KnownFailure `json:"known_failures,omitempty"`
	KeptData []KeptData             `json:"kept_data,omitempty"`
	// ImageFailures describes the findings that come from crash images.
	ImageFailures []ImageFailure `json:"image_failures,omitempty"`
	// LogSizes holds, by fault ID and path, the length of each node's log once the fault had been injected. It is empty
	// if the logs are only collected at the end.
	LogSizes map[int]map[string]int64 `json:"log_sizes,omitempty"`
	// Lines is the number of lines that each file had when this was written, to detect truncation.
	Lines map[string]int  `json:"lines,omitempty"`
	Seals map[string]Seal `json:"seals,omitempty"` // checksums by file name, once the run has ended
}

// Recipe is the fixed schedule that a run followed.
type Recipe struct {
	Name string `json:"name"`
	// ElectionTimeout is the minimum time without a heartbeat after which a node starts an election. It is 0 if no step
	// is checked against it.
	ElectionTimeout time.Duration `json:"election_timeout_ns"`
}

// CheckOptions are the requirements that a run is checked against. They are stored so that a later check applies the
// same ones. Zero values select the defaults of checker.Options.
type CheckOptions struct {
	MinOps        int  `json:"min_ops,omitempty"`
	MinBefore     int  `json:"min_before,omitempty"`
	AllowNoFaults bool `json:"allow_no_faults,omitempty"`
	// MaxGap is how long a healthy quorum may go without success.
	MaxGap time.Duration `json:"max_gap_ns,omitempty"`
	// Failover is the time that the system declares it needs until a new leader serves.
	Failover time.Duration `json:"failover_ns,omitempty"`
	// Restart is the time that the system declares it needs to serve again after losing its quorum.
	Restart time.Duration `json:"restart_ns,omitempty"`
	// Start is the time that the system declares a node needs to serve after its process has started.
	Start    time.Duration `json:"start_ns,omitempty"`
	Troubled bool          `json:"troubled,omitempty"` // background faults were always active
	// ActionLogs means that the nodes were asked to write action logs, so the logs must exist.
	ActionLogs bool     `json:"action_logs,omitempty"`
	Members    []string `json:"members,omitempty"`   // the members when no fault is active
	Model      string   `json:"model,omitempty"`     // the workload's model; empty for registers
	Isolation  string   `json:"isolation,omitempty"` // the guaranteed level; empty for the strictest
	Client     string   `json:"client,omitempty"`    // the client, if the user wrote it
	// Consistency is what registers and sets guarantee; empty for linearizability.
	Consistency string `json:"consistency,omitempty"`
	// Queue is what the system's queues guarantee.
	Queue checker.QueueGuarantee `json:"queue,omitzero"`
	// AutoCompacts is true if the store discards old revisions by itself.
	AutoCompacts bool `json:"auto_compacts,omitempty"`
	// Operations are the operation types that the workload generated; empty in older records.
	Operations []history.F `json:"operations,omitempty"`
	// Lease is the clock assumption that the system's leases rely on. It is nil if there are no leases.
	Lease      *checker.LeaseBound `json:"lease,omitempty"`
	LeaseReads bool                `json:"lease_reads,omitempty"` // some reads were to be served under a lease
	// Processes holds what exits and log lines are checked against.
	Processes exits.Rules `json:"processes,omitzero"`
	// Continued is checker.Options.Continued.
	Continued bool `json:"continued,omitempty"`
	// Servers is checker.Options.Servers.
	Servers map[history.F][]string `json:"servers,omitempty"`
	// SelfContained is checker.Options.SelfContained.
	SelfContained bool `json:"self_contained,omitempty"`
}

// System returns the name of the system under test, or "" if the run did not record it.
func (i Info) System() string {
	for _, name := range slices.Sorted(maps.Keys(i.Versions)) {
		if name != "go" && name != "coup" {
			return name
		}
	}
	return ""
}

// CheckOptions returns the checker options for the run.
func (i Info) CheckOptions() checker.Options {
	c := i.Check
	return checker.Options{
		ReportsRaftState: i.Versions["raftnode"] != "",
		MinOps:           c.MinOps, MinBefore: c.MinBefore, AllowNoFaults: c.AllowNoFaults, MaxGap: c.MaxGap, Failover: c.Failover,
		Restart: c.Restart, Start: c.Start, Troubled: c.Troubled,
		Simulated: i.Environment == "sim",
		Members:   c.Members, Client: c.Client, Model: c.Model, Isolation: c.Isolation, Queue: c.Queue, Lease: c.Lease,
		AutoCompacts: c.AutoCompacts, Consistency: c.Consistency,
		LeaseReads: c.LeaseReads, Operations: c.Operations, SelfContained: c.SelfContained, Continued: c.Continued,
		Servers: c.Servers,
	}
}

// schema is the version of run.json and verdict.json.
const schema = 1

// The files in a run's directory.
const (
	fileInfo         = "run.json"
	fileHistory      = "history.jsonl"
	fileFaults       = "faults.jsonl"
	fileIncidents    = "incidents.jsonl"
	fileObservations = "nodes/status.jsonl"
	fileLooks        = "earlier.jsonl" // a soak window's reads of earlier windows' data
	fileVerdict      = "verdict.json"
	fileReport       = "report.html"
	fileSummary      = "summary.md"
	fileJUnit        = "junit.xml"
	dirPages         = "linearizability"
)

// FileLive holds the progress of a run. It exists only while the run is in progress.
const FileLive = "live.json"

// FileSoak is the machine-readable result of a soak.
const FileSoak = "soak.json"

// Within returns path as a link relative to a page in dir. An empty path stays empty.
func Within(dir, path string) string {
	if path == "" {
		return ""
	}
	if short, err := filepath.Rel(dir, path); err == nil {
		return filepath.ToSlash(short)
	}
	return path
}

// A Run writes the records of a run in progress to its directory. It is not safe for concurrent use.
type Run struct {
	// ReportOnlyFailures makes Check write no reports if the run passes or is inconclusive.
	ReportOnlyFailures bool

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
	events, faults, observations := open(fileHistory), open(fileFaults), open(fileObservations)
	if open(fileIncidents); err == nil {
		markUnderWay(events)
		err = r.Update(info)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("results cannot be written to %s: %w", dir, err), r.Close())
	}
	r.history, r.faults, r.observations = history.NewWriter(events), json.NewEncoder(faults), json.NewEncoder(observations)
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
	name := filepath.Join(parent, at.UTC().Format("20060102T150405Z"))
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
	info.Schema, info.RecordVersion, info.Lines, info.LogSizes = schema, recordVersion, r.lines, r.logSizes
	return WriteJSON(filepath.Join(r.dir, fileInfo), info)
}

// History appends an event to the history and assigns its index.
func (r *Run) History(e *history.Event) error {
	r.lines[fileHistory]++
	return r.history.Append(e)
}

// Fault appends a fault event, without buffering.
func (r *Run) Fault(e nemesis.Event) error {
	r.lines[fileFaults]++
	r.markLogs(e)
	if e.Phase == nemesis.Install {
		e.Effect = nemesis.EffectOf(e)
	}
	if err := r.faults.Encode(e); err != nil {
		return fmt.Errorf("writing the faults: %w", err)
	}
	return nil
}

// Observation appends a node's status, without buffering.
func (r *Run) Observation(o checker.Observation) error {
	r.lines[fileObservations]++
	if err := r.observations.Encode(o); err != nil {
		return fmt.Errorf("writing the observations: %w", err)
	}
	return nil
}

// Look appends a read of an earlier window's data, without buffering.
func (r *Run) Look(look checker.Look) error {
	if r.looks == nil {
		file, err := r.open(fileLooks)
		if err != nil {
			return err
		}
		r.looks = json.NewEncoder(file)
	}
	r.lines[fileLooks]++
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

// WriteJSON atomically replaces a file with v encoded as JSON.
func WriteJSON(path string, v any) error {
	return WriteWhole(path, func(w io.Writer) error { return EncodeJSON(w, v) })
}

// EncodeJSON writes v as indented JSON. It escapes characters that could control a terminal, because people also view
// the output.
func EncodeJSON(w io.Writer, v any) error {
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
	file, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	err = write(file)
	if err == nil {
		err = file.Chmod(0o644)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return os.Rename(file.Name(), path)
}
