package cluster

import (
	"context"
	"errors"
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

// A Breaker can inject disk, clock and message faults into a running node. Each call replaces all earlier faults of the
// same kind, and the zero value clears them. A restart also clears them.
type Breaker interface {
	// Breakable returns an error if these faults cannot be injected, for example because the nodes were started without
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

// A DiskReporter can report on a node's disk without its clock. Reading that is slow on a busy machine, and blocks
// while the node is paused. A simulated cluster is no DiskReporter.
type DiskReporter interface {
	DiskReport(ctx context.Context, node string) (DiskReport, error)
}

// A Part is a component of a node's machine that can fail.
type Part string

// The parts in which an environment can inject faults regardless of the program that the node runs.
const (
	Disk  Part = "disk"
	Clock Part = "clock"
)

// A MachineBreaker is a Breaker that can inject faults into some parts without the program's cooperation.
type MachineBreaker interface {
	Breaker
	// ByMachine returns nil if the environment can inject faults into the part by itself. Otherwise the error explains
	// why the program's failpoints are needed.
	ByMachine(Part) error
}

// ErrDataOutOfReach means that the machine could simulate a power loss, but not where the nodes keep their data.
var ErrDataOutOfReach = errors.New("the nodes do not keep their data in volumes of their own")

// PowerLossPossible returns nil if the cluster supports Options.LoseUnsynced, that is, if a killed node can lose its
// unsynced data as in a power loss. Otherwise the error explains why the node keeps that data.
func PowerLossPossible(c Cluster) error {
	if TraitsOf(c).Failpoints {
		return nil
	}
	if m, ok := c.(interface{ ByMachine(Part) error }); ok {
		return m.ByMachine(Disk)
	}
	return fmt.Errorf("the %s environment does not provide its own disks", c.Environment())
}
