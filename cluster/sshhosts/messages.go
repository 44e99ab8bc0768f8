package sshhosts

import (
	"net/netip"

	"coup/cluster"
)

// about is what an agent says of its machine.
type about struct {
	Address   netip.Addr           `json:"address"`   // by which ssh came to it
	Processor string               `json:"processor"` // as Go names it
	Folder    string               `json:"folder"`    // of the run
	Boot      string               `json:"boot"`      // another one after each start of the machine
	Resumed   bool                 `json:"resumed"`   // the run's folder was there already
	Links     bool                 `json:"links"`     // they can be cut
	Abilities []cluster.Capability `json:"abilities"`
}

// The abilities to restart a machine, to slow its disk down, to take the power of a node alone, and to tell its
// programs another time.
const (
	rebooting = "reboot"
	slowing   = "disk"
	power     = "power"
	clocks    = "clocks"
)

// disks says what becomes of a node's data when it is killed; see cluster.Options.
type disks struct {
	Plain, Loses, Posix bool
	Seed                uint64
}

// The folders of the run's folder on a machine.
const (
	dataFolder = "data"
	keptFolder = "kept"
)

// outcome is how a command ended.
type outcome struct {
	Output string                `json:"output"`
	Failed *cluster.CommandError `json:"failed,omitempty"`
}
