package record

import "time"

// An IncidentKind identifies what an [Incident] records. Kinds are stored, so their values never change.
type IncidentKind string

// The kinds of incidents.
const (
	// IncidentExit is an exit that coup did not cause, even if it was planned or a fault allowed it. Since is when the
	// process had started, or 0 if that is unknown.
	IncidentExit IncidentKind = "exit"
	// IncidentLogged is a log line that matches a pattern for crashes or corrupt state. It was written between Since and
	// At, and is the first line of Log.
	IncidentLogged IncidentKind = "logged"
	// IncidentRuntimeError is like IncidentLogged for a runtime error, such as a null dereference, that the process may
	// have survived. Log has only that line.
	IncidentRuntimeError IncidentKind = "runtime-error"
	// IncidentDeadThread is like IncidentLogged for a thread that died of an uncaught error while its process went on.
	IncidentDeadThread IncidentKind = "dead-thread"
	// IncidentRefusedThread is like IncidentDeadThread for a refused connection, which a peer that is down explains.
	IncidentRefusedThread IncidentKind = "refused-thread"
	// IncidentUnreadableLog is a log that cannot be searched.
	IncidentUnreadableLog IncidentKind = "unreadable-log"
	// IncidentServed is a node's first response in the run, after an exit, or after a fault that targeted it was healed.
	// The request was sent at Since.
	IncidentServed IncidentKind = "served"
	// IncidentNotFormed is a repetition of the first start, from Since to At, after which no cluster formed.
	IncidentNotFormed IncidentKind = "not-formed"
	// IncidentDeadline is a wait for Goal that began at Since, and that the run gave up at At.
	IncidentDeadline IncidentKind = "deadline"
	// IncidentMembers lists in Nodes the members that background faults have left, once the cluster has settled.
	IncidentMembers IncidentKind = "members"
)

// An Incident is a fact about the nodes that neither the history nor their status shows. It carries no verdict. Its
// times are negative if it precedes the run's clock, for example between two windows of a soak.
type Incident struct {
	Kind  IncidentKind  `json:"kind"`
	Node  string        `json:"node,omitempty"` // empty for the whole cluster
	Since time.Duration `json:"since_ns,omitempty"`
	At    time.Duration `json:"at_ns"`

	Exit    *Exit    `json:"exit,omitempty"`
	Log     []string `json:"log,omitempty"`     // the relevant lines of the node's log
	Repeats int      `json:"repeats,omitempty"` // further matching lines that this incident stands for
	// NoDeath means that the line speaks of a death by a signal, although the kernel had reported every exit of the
	// node's child processes, and none of them had crashed or failed.
	NoDeath bool `json:"no_death,omitempty"`
	// Injecting lists the faults that were being injected. A fault is recorded only after its injection.
	Injecting []Injection `json:"injecting,omitempty"`

	Goal    string        `json:"goal,omitempty"`       // identifies what the run waited for
	Limit   time.Duration `json:"limit_ns,omitempty"`   // the time allowed for that
	Stalled time.Duration `json:"stalled_ns,omitempty"` // how long the machine stalled meanwhile
	Nodes   []string      `json:"nodes,omitempty"`      // the nodes that had not reached the goal
	Detail  string        `json:"detail,omitempty"`     // the last observed state or error; only for display
	Hits    []CrashHit    `json:"hits,omitempty"`       // the crashes that preceded IncidentNotFormed
}

// An Exit describes how a process exited.
type Exit struct {
	Status string `json:"status"`           // such as "exit status 2" or "signal: aborted"
	Starts int    `json:"starts,omitempty"` // how many times coup had started the node before this process
	// Planned means that leaders were configured to exit with this status after a while.
	Planned bool `json:"planned,omitempty"`
	// Permit is the log message with which a fault had allowed the node to exit, or "*" for any.
	Permit string `json:"permit,omitempty"`
	// StopRequested means that coup had asked the node to shut down, and StoppedOutside that a third party had.
	StopRequested  bool   `json:"stop_requested,omitempty"`
	StoppedOutside bool   `json:"stopped_outside,omitempty"`
	RestartedBy    string `json:"restarted_by,omitempty"` // its supervisor; empty if it has none
	KilledBy       string `json:"killed_by,omitempty"`    // such as the OOM killer; empty if unknown
	// ScriptWentOn means that the node's start script then ran another command.
	ScriptWentOn bool `json:"script_went_on,omitempty"`
	// Responded is when the last request before the exit was sent that the node responded to, and Followed the same for
	// a response in which it was not the leader. Each is 0 if the run had seen none.
	Responded time.Duration `json:"responded_ns,omitempty"`
	Followed  time.Duration `json:"followed_ns,omitempty"`
}

// An Injection is a fault whose injection has begun, and whose targets are not known yet.
type Injection struct {
	ID     int    `json:"id"`
	Fault  string `json:"fault"`
	Class  string `json:"class,omitempty"`
	Custom bool   `json:"custom,omitempty"`
	Effect Effect `json:"effect,omitzero"`
}
