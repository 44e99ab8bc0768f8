package faultspec

import (
	"cmp"
	"fmt"
	"slices"
)

// An Effect declares what a fault may do to its targets. An empty field is undeclared, which only a user's fault may
// leave it. The record stores the effect of each injection, so that no checker needs to know a fault by its name.
type Effect struct {
	Files   FileEffect    `json:"files,omitempty" toml:"files"`
	Process ProcessEffect `json:"process,omitempty" toml:"process"`
	Network NetworkEffect `json:"network,omitempty" toml:"network"`
	Quorum  QuorumEffect  `json:"quorum,omitempty" toml:"quorum"`
}

// A FileEffect is what a fault may do to a node's files.
type FileEffect string

// The effects on files. A node must recover from the first four.
const (
	FilesIntact     FileEffect = "intact"
	FilesDelayed    FileEffect = "delayed"       // file operations are slow or blocked
	FilesUnsynced   FileEffect = "unsynced-lost" // unsynced data is lost or torn, as in a power loss
	FilesRefused    FileEffect = "refused"       // writes fail and change nothing, as on a full disk
	FilesFailedCall FileEffect = "failed-call"   // a call fails, and leaves the file's content undefined
	FilesModified   FileEffect = "modified"      // durable data is changed or deleted
)

// A ProcessEffect is what a fault may do to a node's processes.
type ProcessEffect string

// The effects on processes.
const (
	ProcessUntouched ProcessEffect = "untouched"
	ProcessPaused    ProcessEffect = "paused"
	ProcessKilled    ProcessEffect = "killed"   // coup stops or kills it, and starts it again
	ProcessMayExit   ProcessEffect = "may-exit" // it may exit by itself while the fault is active
)

// A NetworkEffect is what a fault may do to a node's traffic.
type NetworkEffect string

// The effects on the network.
const (
	NetworkIntact      NetworkEffect = "intact"
	NetworkDegraded    NetworkEffect = "degraded"    // some packets or messages are lost, delayed or changed
	NetworkConnections NetworkEffect = "connections" // single connections are held or reset
	NetworkPartitioned NetworkEffect = "partitioned" // links drop every packet
)

// A QuorumEffect states whether the cluster must keep serving during a fault.
type QuorumEffect string

// The effects on the quorum.
const (
	QuorumKept      QuorumEffect = "kept"
	QuorumMayBeLost QuorumEffect = "may-be-lost"
)

// Validate returns an error for the first field that is neither empty nor one of its constants.
func (e Effect) Validate() error {
	return cmp.Or(
		oneOf("files", e.Files, FilesIntact, FilesDelayed, FilesUnsynced, FilesRefused, FilesFailedCall, FilesModified),
		oneOf("process", e.Process, ProcessUntouched, ProcessPaused, ProcessKilled, ProcessMayExit),
		oneOf("network", e.Network, NetworkIntact, NetworkDegraded, NetworkConnections, NetworkPartitioned),
		oneOf("quorum", e.Quorum, QuorumKept, QuorumMayBeLost))
}

func oneOf[T ~string](field string, value T, valid ...T) error {
	if value == "" || slices.Contains(valid, value) {
		return nil
	}
	return fmt.Errorf("effect.%s: %q is not valid: use one of %q", field, value, valid)
}
