package nodes

import (
	"context"

	"coup/cluster"
	"coup/cluster/packet"
)

// An ExitLog hands all exits to the runner. A type that limits the capabilities of a cluster must keep this one.
type ExitLog interface {
	cluster.ExitReporter
	TakeExits() []cluster.Death
}

// Real lists the capabilities, other than those of the network, that every environment with real nodes provides.
type Real interface {
	cluster.Cluster
	cluster.Killer
	cluster.Stopper
	cluster.ReadOnlyStarter
	cluster.Pauser
	ExitLog
	cluster.Breaker
	cluster.FailpointSetter
	cluster.DiskCopier
	cluster.Upgrader
	cluster.Commander
	cluster.Running
}

// A Host is the place where one node runs, such as a container. Each environment implements it. Calls never overlap,
// except for calls to Reached and BreakDisk.
type Host interface {
	// Reached returns the node's current addresses for clients and peers. It leaves ID, Wiped and Joins unset.
	Reached() cluster.Node
	// Member returns the node's entry in the packet.Network.
	Member() packet.Member
	// Folders returns the Data and Kept directories for the node's cluster.Launch.
	Folders() (data, kept string)

	// Start starts the node on its existing data. The program may have changed since the previous start.
	Start(ctx context.Context, l cluster.Launch) error
	// State returns the state of the node's processes. If the node is exiting, State waits until it has, so a node that
	// is reported dead can be started immediately.
	State(ctx context.Context) (cluster.ProcessState, error)
	// Kill and Stop return once the node is dead. They return os.ErrProcessDone if it was dead already, in which case
	// Kill still simulates the power loss.
	Kill(ctx context.Context) error
	Stop(ctx context.Context) error
	Pause(ctx context.Context) error
	Resume(ctx context.Context) error
	// Runs returns the SHA-256 of the node's program or image.
	Runs(ctx context.Context) (digest string, err error)
	// BreakDisk and BreakClock replace the active faults of the node's disk and clock. Report returns the state of
	// both.
	BreakDisk(ctx context.Context, f cluster.DiskFaults) error
	BreakClock(ctx context.Context, f cluster.ClockFaults) error
	Report(ctx context.Context) (cluster.Failpoints, error)
	// Command prepares a command. The returned function runs it, and may overlap with other calls.
	Command(words, environment []string) func(context.Context) (output string, err error)
	// Collect copies the node's logs, and its data if data is set, into a directory.
	Collect(ctx context.Context, dir string, data bool) error

	// Leave is called when the node is removed. wipe empties its disk. This method and all following ones require the
	// node to be dead.
	Leave(ctx context.Context, wipe bool) error
	Files(ctx context.Context) (map[string][]byte, error)
	Overwrite(ctx context.Context, file string, content []byte) error
	SetBack(ctx context.Context, files map[string][]byte) error
	// The remaining methods implement cluster.DiskCopier.
	Sizes(ctx context.Context) (map[string]int64, error)
	File(ctx context.Context, file string) ([]byte, error)
	Copy(ctx context.Context) error
	PutBack(ctx context.Context) error
}
