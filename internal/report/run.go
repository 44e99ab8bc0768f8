// Package report writes and reads the folder of a run: what was recorded, and the reports for people and programs.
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
	"coup/history"
	"coup/internal/format"
	"coup/nemesis"
)

// Info is run.json: what was run and how. It is rewritten whenever a phase begins, so that a killed
// run tells how far it came.
type Info struct {
	Schema      int               `json:"schema"` // 1
	Name        string            `json:"name"`
	Seed        uint64            `json:"seed"`
	Command     []string          `json:"command"`           // as typed
	Environment string            `json:"environment"`       // "docker", "netns" or "sim"
	Versions    map[string]string `json:"versions"`          // of "go", "coup", "raftnode"
	Program     *Program          `json:"program,omitempty"` // that real nodes were
	// Server is the product's own program, for a system file whose nodes may start through a script.
	Server  *Program        `json:"server,omitempty"`
	Options json.RawMessage `json:"options,omitempty"` // as they came out, defaults included
	Fsync   string          `json:"fsync,omitempty"`   // what one of a node does, where it reaches no disk
	Plan    []checker.Plan  `json:"plan"`              // one for each kind of fault
	Recipe  *Recipe         `json:"recipe,omitempty"`
	Stalls  []checker.Span  `json:"stalls,omitempty"` // see checker.Evidence
	Jumps   []checker.Jump  `json:"clock_jumps,omitempty"`
	Check   CheckOptions    `json:"check"`
	Scope   checker.Scope   `json:"scope,omitzero"` // see checker.Evidence
	Started time.Time       `json:"started"`
	// UTCOffset is the offset of the local time zone at the start, in seconds east of UTC. It is nil in older runs.
	UTCOffset *int `json:"utc_offset_s,omitempty"`
	// when the run's clock stood at zero; every time in the folder counts from it
	Clock    time.Time        `json:"clock,omitzero"`
	Ended    *time.Time       `json:"ended,omitempty"` // missing of a run that was killed
	Timeline checker.Timeline `json:"timeline"`
	Problems []string         `json:"problems,omitempty"` // failures of the suite itself, as sentences
	Findings []checker.Reason `json:"findings,omitempty"` // what the run noticed and no other file tells
	// that each file had when this was written, so that a file that lost some is noticed
	Lines map[string]int  `json:"lines,omitempty"`
	Seals map[string]Seal `json:"seals,omitempty"` // of each file, of a run that has ended
}

// Recipe is the fixed schedule that a run followed.
type Recipe struct {
	Name string `json:"name"`
	// of the nodes: the least silence after which one campaigns; 0 where no step is held to it
	ElectionTimeout time.Duration `json:"election_timeout_ns"`
}

// CheckOptions are what a run must have shown, kept so that checking it again asks the same. Zero
// values stand for the defaults of checker.Options.
type CheckOptions struct {
	MinOps        int  `json:"min_ops,omitempty"`
	MinBefore     int  `json:"min_before,omitempty"`
	AllowNoFaults bool `json:"allow_no_faults,omitempty"`
	// MaxGap is how long a healthy quorum may go without success.
	MaxGap time.Duration `json:"max_gap_ns,omitempty"`
	// Failover is how long it may take until another leader serves, where the system says so.
	Failover time.Duration `json:"failover_ns,omitempty"`
	// Restart is how long it may take until a cluster serves that had no quorum, where the system says so.
	Restart  time.Duration `json:"restart_ns,omitempty"`
	Troubled bool          `json:"troubled,omitempty"`
	// the nodes were told to log what they do, and must have done so
	ActionLogs bool     `json:"action_logs,omitempty"`
	Members    []string `json:"members,omitempty"`   // when no fault is in force
	Model      string   `json:"model,omitempty"`     // of the objects; empty for registers
	Isolation  string   `json:"isolation,omitempty"` // that transactions were promised; empty for the strictest
	Client     string   `json:"client,omitempty"`    // what asked the system, if its user wrote it
	// Operations are the operation types that the workload generated; empty in older records.
	Operations []history.F `json:"operations,omitempty"`
	// Lease is what leases rest on; nil where there are none.
	Lease      *checker.LeaseBound `json:"lease,omitempty"`
	LeaseReads bool                `json:"lease_reads,omitempty"` // some reads were to be answered by one
	// SelfContained is checker.Options.SelfContained.
	SelfContained bool `json:"self_contained,omitempty"`
}

// System names what was tested; empty where the run does not say.
func (i Info) System() string {
	for _, name := range slices.Sorted(maps.Keys(i.Versions)) {
		if name != "go" && name != "coup" {
			return name
		}
	}
	return ""
}

// options are what the checkers are told of a run.
func (i Info) options() checker.Options {
	c := i.Check
	return checker.Options{
		Telling: i.Versions["raftnode"] != "",
		MinOps:  c.MinOps, MinBefore: c.MinBefore, AllowNoFaults: c.AllowNoFaults, MaxGap: c.MaxGap, Failover: c.Failover,
		Restart: c.Restart, Troubled: c.Troubled,
		Simulated: i.Environment == "sim",
		Members:   c.Members, Client: c.Client, Model: c.Model, Isolation: c.Isolation, Lease: c.Lease,
		LeaseReads: c.LeaseReads, Operations: c.Operations, SelfContained: c.SelfContained,
	}
}

// schema is the version of run.json and verdict.json.
const schema = 1

// The files of a run's folder.
const (
	fileInfo         = "run.json"
	fileHistory      = "history.jsonl"
	fileFaults       = "faults.jsonl"
	fileObservations = "nodes/status.jsonl"
	fileLooks        = "earlier.jsonl" // what a soak's window read of earlier ones
	fileVerdict      = "verdict.json"
	fileReport       = "report.html"
	fileSummary      = "summary.md"
	fileJUnit        = "junit.xml"
	dirPages         = "linearizability"
)

// FileLive has how a run stands, for as long as it is under way.
const FileLive = "live.json"

// FileSoak is what the folder of a soak has for programs.
const FileSoak = "soak.json"

// Within is a path as it is written in a page of a folder; empty for no path.
func Within(dir, path string) string {
	if path == "" {
		return ""
	}
	if short, err := filepath.Rel(dir, path); err == nil {
		return filepath.ToSlash(short)
	}
	return path
}

// Run is a run's folder while the run is under way. For use by one goroutine.
type Run struct {
	dir          string
	files        []*os.File
	history      *history.Writer
	faults       *json.Encoder
	observations *json.Encoder
	looks        *json.Encoder  // nil until there is one
	lines        map[string]int // written to each file so far
}

// Create makes the folder <root>/<name>/<UTC time>, writes run.json into it, and points <root>/latest
// to it. An error says what to do.
func Create(root string, info Info) (*Run, error) {
	parent := filepath.Join(root, info.Name)
	dir, err := MakeFolder(parent, info.Started)
	if err != nil {
		return nil, fmt.Errorf("results cannot be written to %s (%w): choose another folder with --results", root, err)
	}
	r := &Run{dir: dir, lines: map[string]int{}}
	open := func(name string) *os.File {
		file, failure := r.open(name)
		err = errors.Join(err, failure)
		return file
	}
	events, faults, observations := open(fileHistory), open(fileFaults), open(fileObservations)
	if err == nil {
		markUnderWay(events)
		err = r.Update(info)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("results cannot be written to %s: %w", dir, err), r.Close())
	}
	PointTo(root, dir)
	r.history, r.faults, r.observations = history.NewWriter(events), json.NewEncoder(faults), json.NewEncoder(observations)
	return r, nil
}

// open makes a file of the folder.
func (r *Run) open(name string) (*os.File, error) {
	file, err := os.OpenFile(filepath.Join(r.dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o644)
	if err == nil {
		r.files = append(r.files, file)
	}
	return file, err
}

// CreateSeries makes the folder <root>/<name>/<UTC time> for several runs, each of which Create makes in there.
func CreateSeries(root, name string, at time.Time) (string, error) {
	dir, err := MakeFolder(filepath.Join(root, name), at)
	if err != nil {
		return "", fmt.Errorf("results cannot be written to %s (%w): choose another folder with --results", root, err)
	}
	PointTo(root, dir)
	return filepath.Abs(dir)
}

// MakeFolder makes a new folder that is named after the time. Runs of the same second are told apart
// by a number.
func MakeFolder(parent string, at time.Time) (string, error) {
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

// Dir is the run's folder.
func (r *Run) Dir() string { return r.dir }

// Update replaces run.json.
func (r *Run) Update(info Info) error {
	info.Schema, info.Lines = schema, r.lines
	return WriteJSON(filepath.Join(r.dir, fileInfo), info)
}

// History appends an event and gives it its index.
func (r *Run) History(e *history.Event) error {
	r.lines[fileHistory]++
	return r.history.Append(e)
}

// Fault appends what was done to the cluster. It is in the file when Fault returns.
func (r *Run) Fault(e nemesis.Event) error {
	r.lines[fileFaults]++
	if err := r.faults.Encode(e); err != nil {
		return fmt.Errorf("writing the faults: %w", err)
	}
	return nil
}

// Observation appends what a node said of itself. It is in the file when Observation returns.
func (r *Run) Observation(o checker.Observation) error {
	r.lines[fileObservations]++
	if err := r.observations.Encode(o); err != nil {
		return fmt.Errorf("writing the observations: %w", err)
	}
	return nil
}

// Look appends what was read again of an earlier run. It is in the file when Look returns.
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

// Flush hands the history to the file; to be called when the run goes idle.
func (r *Run) Flush() error { return r.history.Flush() }

// Close writes out everything. The folder stays. Closing twice does no harm.
func (r *Run) Close() error {
	var err error
	if len(r.files) > 0 {
		_ = os.Remove(filepath.Join(r.dir, FileLive)) // there is none of a run without an observer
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

// WriteJSON replaces a file in one step.
func WriteJSON(path string, v any) error {
	return WriteWhole(path, func(w io.Writer) error { return EncodeJSON(w, v) })
}

// EncodeJSON writes a value as programs read it, and as people may look at it: what text of others could do to a
// terminal is escaped.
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

// WriteWhole replaces a file in one step.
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
