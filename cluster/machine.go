package cluster

import "context"

// A Rebooter can reboot a node's machine, provided that the machine is not shared.
type Rebooter interface {
	// Reboots returns nil if rebooting is possible. Otherwise the error gives the reason and a remedy.
	Reboots() error
	// Reboot resets the machine immediately. As in a power loss, unsynced data is lost. Reboot returns once the node is
	// dead, which may be before the machine is up again; Killer.Restart waits for that.
	Reboot(ctx context.Context, node string) error
	Killer
}

// Disks is implemented by environments in which a node's fsync may not reach the machine's disk. Fsync describes what
// it does instead, or returns "" if it does reach the disk.
type Disks interface {
	Fsync() string
}

// SimulatedFsync is the result of Disks.Fsync for nodes that run on coup's file system.
const SimulatedFsync = "ends in coup's file system, and does not reach the disk of this machine"

// A DiskThrottler supports the slow-disk fault, whose helper program runs inside the node through a Commander.
type DiskThrottler interface {
	// Slows returns nil if the nodes' disks can be throttled. Otherwise the error gives the reason and a remedy.
	Slows() error
}
