package cluster

import (
	"fmt"
	"time"
)

// Death is an exit of a node's process that the suite did not cause.
type Death struct {
	Node  string    `json:"node"`
	Life  int       `json:"life,omitempty"` // how often coup had started it before
	Began time.Time `json:"began,omitzero"` // when the life began that ended so
	At    time.Time `json:"at"`
	Exit  string    `json:"exit"`          // "exit status 2", "signal: segmentation fault", ...
	Log   []string  `json:"log,omitempty"` // what it wrote since it was started last, or the end of that
	// Stopped: somebody else had the environment end it, as a test does that bounds the life of its containers.
	Stopped bool `json:"stopped,omitempty"`
	// Told: it had been told to stop, and ended otherwise than by that signal or with code 0.
	Told bool `json:"told,omitempty"`
	// Again says who starts it again without coup, such as ItsParent; empty for nobody.
	Again string `json:"again,omitempty"`
	// Killed is what the environment knows of who killed it, such as the kernel for want of memory; empty for nothing.
	Killed string `json:"killed,omitempty"`
}

// ItsParent is who starts a server again that is not the node's own program.
const ItsParent = "its own parent"

// UnreadableLog begins what stands for a node's log that the environment cannot read.
const UnreadableLog = "coup cannot read this log: "

// StartError is a node that could not be started at all.
type StartError struct {
	Node string
	Err  error
}

func (e *StartError) Error() string { return fmt.Sprintf("start %s: %v", e.Node, e.Err) }
func (e *StartError) Unwrap() error { return e.Err }

// ExitReporter reports all deaths since the cluster started. It may be asked at any time.
type ExitReporter interface {
	Unexpected() []Death
}
