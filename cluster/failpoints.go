package cluster

import (
	"context"
	"fmt"

	"coup/internal/faultspec"
)

// DiskFaults describes the faults of a disk. The zero value is a healthy disk.
type DiskFaults = faultspec.DiskFaults

// DiskCounts counts disk operations since the node started.
type DiskCounts = faultspec.DiskCounts

// ClockFaults describes the faults of a clock. The zero value is a correct clock.
type ClockFaults = faultspec.ClockFaults

// MessageFaults describes the faults of the messages that a node sends.
type MessageFaults = faultspec.MessageFaults

// MessageCounts counts the affected messages since the node started.
type MessageCounts = faultspec.MessageCounts

// Failpoints reports the state of a node's disk, clock, messages and failpoint.
type Failpoints = faultspec.Failpoints

// DiskReport reports the active disk faults and their effects.
type DiskReport = faultspec.DiskReport

// ClockReport reports the active clock faults and the time that the node sees.
type ClockReport = faultspec.ClockReport

// MessagesReport reports the active message faults and their effects.
type MessagesReport = faultspec.MessagesReport

// Breaker can break the disk, clock and messages of a running node. Each call replaces all earlier faults of the same
// kind. Zero faults remove them. A node that restarts has none.
type Breaker interface {
	// Breakable returns an error if the nodes cannot be broken, for example because they were started without
	// Options.Failpoints.
	Breakable() error
	BreakDisk(ctx context.Context, node string, f DiskFaults) (Failpoints, error)
	BreakClock(ctx context.Context, node string, f ClockFaults) (Failpoints, error)
	BreakMessages(ctx context.Context, node string, f MessageFaults) (Failpoints, error)
	// Failpoints returns the node's report of its disk, clock and messages.
	Failpoints(ctx context.Context, node string) (Failpoints, error)
	ExitExplainer
	Killer
}

// Part is what can be wrong below a node.
type Part string

// The parts that a machine can have go wrong, whatever program runs on it.
const (
	Disk  Part = "disk"
	Clock Part = "clock"
)

// MachineBreaker is a Breaker that needs no help of the program for some parts.
type MachineBreaker interface {
	Breaker
	// ByMachine returns why a part needs failpoints of the program; nil if it needs none.
	ByMachine(Part) error
}

// KeepsUnsynced returns why a killed node of this cluster keeps what it had written and not synced; nil if it loses
// that, as by a power failure, where Options.LoseUnsynced asks for it.
func KeepsUnsynced(c Cluster) error {
	if TraitsOf(c).Failpoints {
		return nil
	}
	if m, ok := c.(interface{ ByMachine(Part) error }); ok {
		return m.ByMachine(Disk)
	}
	return fmt.Errorf("the %s environment has no disks of its own", c.Environment())
}
