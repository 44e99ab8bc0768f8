package rundir

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/startup"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/exits"
	"coup/internal/judge/imagetrial"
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
	Plan    []record.Plan   `json:"plan"`              // one per fault type
	Recipe  *Recipe         `json:"recipe,omitempty"`
	Stalls  []record.Span   `json:"stalls,omitempty"` // see record.Evidence
	Starved []record.Span   `json:"starved,omitempty"`
	Jumps   []record.Jump   `json:"clock_jumps,omitempty"`
	Check   CheckOptions    `json:"check"`
	Scope   record.Scope    `json:"scope,omitzero"` // see record.Evidence
	Started time.Time       `json:"started"`
	// Build identifies the program, the scripts and the image of real nodes. It may be empty.
	Build string `json:"build,omitempty"`
	// Commit is the git commit of the system's checkout when the run began, as from checkout.Commit. It may be empty.
	Commit string `json:"commit,omitempty"`
	// EarlierPasses lists the latest commits that have passed the same test, the oldest first.
	EarlierPasses []Pass `json:"earlier_passes,omitempty"`
	// Window is nil unless the run is a window of a soak.
	Window *Window `json:"window,omitempty"`
	// AddedScope is what the additional clusters of a default run have tested; see Supplement.
	AddedScope *record.Scope `json:"added_scope,omitempty"`
	// RecordVersion is the version in which the run's files are stored. Reading converts them to the current one.
	RecordVersion int `json:"record_version,omitempty"`
	// Extension is the user's program that defined the workload. It is nil for a built-in workload.
	Extension *Extension `json:"extension,omitempty"`
	// Endpoints describes the nodes if they are endpoints.
	Endpoints []record.Endpoint `json:"endpoints,omitempty"`
	// UTCOffset is the offset of the local time zone at the start, in seconds east of UTC. It is nil if unknown.
	UTCOffset *int `json:"utc_offset_s,omitempty"`
	// Clock is the wall-clock time at which the run's clock was zero. All times in the run's records are relative to
	// it.
	Clock    time.Time       `json:"clock,omitzero"`
	Ended    *time.Time      `json:"ended,omitempty"` // nil if the run was killed
	Timeline record.Timeline `json:"timeline"`
	Problems []string        `json:"problems,omitempty"` // harness errors
	Findings []record.Reason `json:"findings,omitempty"` // the runner's own findings, which no other file records
	// SetupError is set if the run ended because its cluster never worked.
	SetupError *startup.Facts `json:"setup_error,omitempty"`
	// Known lists the failures that were known when the run started.
	Known    []checker.KnownFailure `json:"known_failures,omitempty"`
	KeptData []KeptData             `json:"kept_data,omitempty"`
	// ImageFailures describes the findings that come from crash images.
	ImageFailures []ImageFailure `json:"image_failures,omitempty"`
	// ImageSuspects has one problem of each kind that crash images showed, and their confirmations did not.
	ImageSuspects []imagetrial.Suspect `json:"image_suspects,omitempty"`
	// Inherited lists the directories outside {data} that hold the state of the cluster whose search this run continues.
	Inherited []string `json:"inherited,omitempty"`
	// ProjectFiles lists the first few of the user's files of which the nodes have changed their own versions.
	ProjectFiles []string `json:"project_files,omitempty"`
	// AddedVolumes lists the directories of the nodes' image that coup has made volumes.
	AddedVolumes []string `json:"added_volumes,omitempty"`
	// OwnMounts means that coup started the nodes with mounts that they would not have otherwise, such as {data}.
	OwnMounts bool `json:"own_mounts,omitempty"`
	// CopiedProgram is when a soak first started its copy of a changed program, if that was during this run.
	CopiedProgram time.Duration `json:"copied_program_ns,omitempty"`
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

// Waivers are the doubts that a system accepts.
type Waivers struct {
	Doubts []string `json:"doubts,omitempty"`
	InGo   bool     `json:"in_go,omitempty"` // a systems.Server declares them, and no system file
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
	Queue model.QueueGuarantee `json:"queue,omitzero"`
	// AutoCompacts is true if the store discards old revisions by itself.
	AutoCompacts bool `json:"auto_compacts,omitempty"`
	// ExpectedErrors holds parts of the internal errors that the system declares.
	ExpectedErrors []string `json:"expected_errors,omitempty"`
	// Waivers is nil if the user cannot declare any for the system.
	Waivers *Waivers `json:"waivers,omitempty"`
	// Definitions has a digest of each part of the system file that defines a fault, by its key.
	Definitions map[string]string `json:"definitions,omitempty"`
	// Operations are the operation types that the workload generated; empty if unknown.
	Operations []history.F `json:"operations,omitempty"`
	// Lease is the clock assumption that the system's leases rely on. It is nil if there are no leases.
	Lease      *register.LeaseBound `json:"lease,omitempty"`
	LeaseReads bool                 `json:"lease_reads,omitempty"` // some reads were to be served under a lease
	// Processes holds what exits and log lines are checked against.
	Processes exits.Rules `json:"processes,omitzero"`
	// Continued is checker.Options.Continued.
	Continued bool `json:"continued,omitempty"`
	// Proven lists the fault types that took effect in earlier windows of a soak.
	Proven []string `json:"proven_faults,omitempty"`
	// StoppedCleanly means that a node stopped cleanly on its signal in an earlier window of a soak.
	StoppedCleanly bool `json:"stopped_cleanly,omitempty"`
	// Servers is checker.Options.Servers.
	Servers map[history.F][]string `json:"servers,omitempty"`
	// SelfContained is checker.Options.SelfContained.
	SelfContained bool `json:"self_contained,omitempty"`
}

const unnamedSystem = "system under test"

// VersionKey returns the key of a system in Info.Versions. That is its name, unless the name is taken, as that of
// coup.toml is.
func VersionKey(system string) string {
	if system == "go" || system == "coup" {
		return unnamedSystem
	}
	return system
}

// Subject describes the run and its system, as in "verify of raftnode".
func (i Info) Subject() string {
	subject := i.Name
	if i.Window != nil {
		subject = fmt.Sprintf("window %d of a soak", i.Window.Number)
	}
	if system := i.System(); system != "" {
		subject += " of " + system
	}
	return subject
}

// System returns the name of the system under test, or "" if the run did not record it.
func (i Info) System() string {
	for _, name := range slices.Sorted(maps.Keys(i.Versions)) {
		if VersionKey(name) != unnamedSystem {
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
		AutoCompacts: c.AutoCompacts, ExpectedErrors: c.ExpectedErrors, Consistency: c.Consistency,
		LeaseReads: c.LeaseReads, Operations: c.Operations, SelfContained: c.SelfContained, Continued: c.Continued,
		Servers: c.Servers,
	}
}

// recordedRepeat returns the command line that the run recorded for repeating it, or "" if there is none.
func (i Info) recordedRepeat() string {
	var options struct {
		Repeat string `json:"repeat"`
	}
	_ = json.Unmarshal(i.Options, &options) // unreadable options yield ""
	return options.Repeat
}

// Repeat returns the command line that repeats the run.
func (i Info) Repeat() string {
	if again := i.recordedRepeat(); again != "" {
		return again
	}
	var words []string
	for _, word := range i.Command {
		words = append(words, format.Quote(word))
	}
	if !slices.Contains(words, "--seed") {
		words = append(words, "--seed", fmt.Sprint(i.Seed))
	}
	return strings.Join(words, " ")
}

// KeptData is a copy of the data on which a node failed.
type KeptData struct {
	Finding string        `json:"finding"`         // the text of the finding that it is evidence for
	Path    string        `json:"path"`            // relative to the run's directory
	At      time.Duration `json:"at_ns,omitempty"` // the time of the finding; 0 if it has none
}

// BelongsTo reports whether the data is evidence for r.
func (k KeptData) BelongsTo(r record.Reason) bool {
	return k.At > 0 && k.At == r.At || k.Finding == r.Text
}

// DataOf returns the paths of the data that was kept for a reason.
func (i Info) DataOf(r record.Reason) (paths []string) {
	for _, kept := range i.KeptData {
		if kept.BelongsTo(r) {
			paths = append(paths, kept.Path)
		}
	}
	return paths
}
