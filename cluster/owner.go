package cluster

import (
	"errors"
	"fmt"
	"os"
)

// An Owner identifies the process that is responsible for a run's resources. The start time distinguishes it from a
// later process that reuses the PID, and the namespace from a process with the same PID in another PID namespace.
type Owner struct {
	PID       int
	Started   uint64 // start time, in the operating system's unit; see Started
	Namespace uint64 // identifies its PID namespace
}

// Self returns the Owner that identifies the calling process.
func Self() (Owner, error) {
	started, err := Started(os.Getpid())
	if err != nil {
		return Owner{}, err
	}
	namespace, err := pidNamespace()
	return Owner{PID: os.Getpid(), Started: started, Namespace: namespace}, err
}

// ParseOwner parses the result of [Owner.String].
func ParseOwner(s string) (o Owner, err error) {
	if _, err := fmt.Sscanf(s, "%d-%d-%d", &o.PID, &o.Started, &o.Namespace); err != nil || o.PID <= 0 || o.String() != s {
		return Owner{}, fmt.Errorf("%q does not identify a process", s)
	}
	return o, nil
}

// String returns "<pid>-<start time>-<namespace>", which is safe to use in file names and labels.
func (o Owner) String() string { return fmt.Sprintf("%d-%d-%d", o.PID, o.Started, o.Namespace) }

// Alive reports whether the process is running on this machine. It returns true if it cannot tell, for example for a
// process in another PID namespace.
func (o Owner) Alive() bool {
	if here, err := pidNamespace(); err != nil || here != o.Namespace {
		return true
	}
	started, err := Started(o.PID)
	if errors.Is(err, os.ErrProcessDone) {
		return false
	}
	return err != nil || started == o.Started
}
