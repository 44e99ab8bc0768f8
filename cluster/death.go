package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Death describes an exit of a node's process that coup did not cause.
type Death struct {
	Node  string    `json:"node"`
	Life  int       `json:"life,omitempty"` // how many times coup had started the node before
	Began time.Time `json:"began,omitzero"` // when the process that exited had started
	At    time.Time `json:"at"`
	Exit  string    `json:"exit"`          // "exit status 2", "signal: segmentation fault", ...
	Log   []string  `json:"log,omitempty"` // its output since its last start, or the tail of that output
	// LogFiles holds the same for each of its log files, the one that was written last first.
	LogFiles [][]string `json:"log_files,omitempty"`
	// Stopped is true if a third party stopped the node through the environment, as when a test limits the lifetime of
	// its containers.
	Stopped bool `json:"stopped,omitempty"`
	// Told is true if the node had been asked to shut down, but exited uncleanly; see [Stop.IsCleanExit].
	Told bool `json:"told,omitempty"`
	// Again names the supervisor that restarts the process without coup, such as RestartedByParent. It is empty if
	// there is none.
	Again string `json:"again,omitempty"`
	// Setup is true if the process may have been a step of the node's start script instead of its server: it listened
	// on the node's port, but its parent then went on to another command.
	Setup bool `json:"setup,omitempty"`
	// Killed describes what killed the process, such as the kernel's OOM killer. It is empty if the environment does
	// not know.
	Killed string `json:"killed,omitempty"`
	// Permit holds the words that a fault had passed to [ExitExplainer.ExpectExit] when the process exited, if any.
	Permit string `json:"permit,omitempty"`
}

// RestartedByParent is the value of Death.Again for a server that is not the node's main process, and that its parent
// process restarts.
const RestartedByParent = "its own parent"

// RestartedByCoup is the value of Death.Again for a server whose parent had not restarted it yet when coup stopped the
// whole node.
const RestartedByCoup = "coup"

// ParentRestartTime is how long a parent process may take to restart a server that it has stopped, for example in order
// to repair its files. A system that declares a longer start gets more; see [Traits.ParentRestartTime].
const ParentRestartTime = time.Minute

// IsRequestedExit reports whether a value of Death.Exit is that of a server that was asked to stop: code 0, SIGTERM or
// SIGINT.
func IsRequestedExit(exit string) bool {
	return slices.Contains([]string{"exit status 0", "signal: terminated", "signal: interrupt", "exit status 143",
		"exit status 130"}, exit)
}

// IsCrashExit reports whether a value of Death.Exit denotes a signal that only a bug in the program causes, such as
// SIGSEGV. It also recognizes the status 128+N with which a wrapper shell reports signal N.
func IsCrashExit(exit string) bool {
	return slices.Contains([]string{
		"signal: segmentation fault", "signal: aborted", "signal: bus error", "signal: illegal instruction",
		"signal: floating point exception", "signal: trace/breakpoint trap", "signal: bad system call",
		"exit status 139", "exit status 134", "exit status 135", "exit status 132", "exit status 136",
		"exit status 133", "exit status 159",
	}, strings.TrimSuffix(exit, " (core dumped)"))
}

// UnknownExit is the value of Death.Exit for a process whose status only its parent knows.
const UnknownExit = "exit code unknown"

// UnreadableLog is the prefix of the message that replaces a node's log if the environment cannot read the log.
const UnreadableLog = "coup cannot read this log: "

// A StartError reports that a node could not be started at all.
type StartError struct {
	Node string
	Err  error
}

func (e *StartError) Error() string { return fmt.Sprintf("start %s: %v", e.Node, e.Err) }
func (e *StartError) Unwrap() error { return e.Err }

// An ExitReporter reports all unexpected exits since the cluster started. It may be called at any time.
type ExitReporter interface {
	Unexpected() []Death
}
