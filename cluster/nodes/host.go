package nodes

import (
	"context"

	"coup/cluster"
	"coup/cluster/packet"
)

// Real is what all environments with real nodes offer to faults, beside their links.
type Real interface {
	cluster.Cluster
	cluster.Killer
	cluster.Stopper
	cluster.ReadOnlyStarter
	cluster.Pauser
	cluster.ExitReporter
	cluster.Breaker
	cluster.FailpointSetter
	cluster.DiskCopier
	cluster.Upgrader
	cluster.Commander
	cluster.Running
}

// Host is where one node runs, such as a container, and what its environment does to it there. No two calls overlap,
// but for Reached and BreakDisk.
type Host interface {
	// Reached is how clients and peers come to the node now; its ID and Wiped are left out.
	Reached() cluster.Node
	// Member is the node in the network whose links are cut.
	Member() packet.Member
	// Folders are Data and Kept of its Launch.
	Folders() (data, kept string)

	// Start begins a life of the node on what its disk holds. It may be launched with another program than before.
	Start(ctx context.Context, l cluster.Launch) error
	// State waits for the end of a node that is about to be dead: it can be started as soon as it says so.
	State(ctx context.Context) (cluster.ProcessState, error)
	// Kill and Stop return when it is dead, and os.ErrProcessDone if it was already. Kill has it lose power even then.
	Kill(ctx context.Context) error
	Stop(ctx context.Context) error
	Pause(ctx context.Context) error
	Resume(ctx context.Context) error
	// Runs is the SHA-256 of its program, or of its image.
	Runs(ctx context.Context) (digest string, err error)
	// BreakDisk and BreakClock replace what goes wrong with its disk and its clock, and Report tells of both.
	BreakDisk(ctx context.Context, f cluster.DiskFaults) error
	BreakClock(ctx context.Context, f cluster.ClockFaults) error
	Report(ctx context.Context) (cluster.Failpoints, error)
	// Command prepares a command. What it returns runs it, while other calls go on.
	Command(words, environment []string) func(context.Context) (output string, err error)
	// Collect copies its logs, and its data if that is wanted, into a folder.
	Collect(ctx context.Context, folder string, data bool) error

	// Leave follows when the node is taken away. wipe empties its disk. For this and all below it must be dead.
	Leave(ctx context.Context, wipe bool) error
	Files(ctx context.Context) (map[string][]byte, error)
	Overwrite(ctx context.Context, file string, content []byte) error
	SetBack(ctx context.Context, files map[string][]byte) error
	// Those below are of a cluster.DiskCopier.
	Sizes(ctx context.Context) (map[string]int64, error)
	File(ctx context.Context, file string) ([]byte, error)
	Copy(ctx context.Context) error
	PutBack(ctx context.Context) error
}
