package cluster

import "context"

// Rebooter can restart the machine of a node, if that is no other's machine.
type Rebooter interface {
	// Reboots returns why that is not possible, and what would help; nil if it is.
	Reboots() error
	// Reboot restarts the machine at once, as a power cut does: what it has not synced is lost. It returns when the node
	// is dead. The machine need not be back yet: Killer.Restart waits for it.
	Reboot(ctx context.Context, node string) error
	Killer
}

// Disks tells what an fsync of a node reaches, where that is not the machine's disk.
type Disks interface {
	Fsync() string
}

// EndsHere is what an fsync does on disks that coup has put below the nodes.
const EndsHere = "ends in coup's file system, and does not reach the disk of this machine"

// DiskThrottler runs the program of the fault slow-disk beside a node, as a Commander.
type DiskThrottler interface {
	// Slows returns why no disk can be made slow, and what would help; nil if each can.
	Slows() error
}
