package sshhosts

import (
	"net/netip"

	"coup/cluster"
)

// machineInfo is an agent's description of its machine.
type machineInfo struct {
	Address   netip.Addr           `json:"address"`   // the address at which ssh reached it
	Processor string               `json:"processor"` // its architecture, as a GOARCH value
	Folder    string               `json:"folder"`    // the run's directory
	Boot      string               `json:"boot"`      // changes with each reboot
	Resumed   bool                 `json:"resumed"`   // the run's directory already existed
	Links     bool                 `json:"links"`     // its links can be cut
	Abilities []cluster.Capability `json:"abilities"`
}

// The names of the capabilities to reboot a machine, throttle its disk, simulate a power loss for a single node, and
// skew the clocks of its programs.
const (
	rebooting = "reboot"
	slowing   = "disk"
	power     = "power"
	clocks    = "clocks"
)

// disks holds the options for what happens to a node's data when it is killed; see cluster.Options.
type disks struct {
	Plain, Loses, Posix bool
	FileSystem          string
	Seed                uint64
}

// The subdirectories of the run's directory on a machine.
const (
	dataDir = "data"
	keptDir = "kept"
)

// An outcome is the result of a command.
type outcome struct {
	Output string                `json:"output"`
	Failed *cluster.CommandError `json:"failed,omitempty"`
}
