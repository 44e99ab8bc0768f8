package store

import "fmt"

// A CorruptionError means that the data on disk differs from what was written. Nothing in the store can be trusted, and
// the node must not start.
type CorruptionError struct {
	Where  string // the affected part of the store
	What   string // what is wrong with it
	Remedy string // what an operator can do
	Err    error  // the storage engine's error; nil if the store itself detected the corruption
}

func (e *CorruptionError) Error() string {
	return fmt.Sprintf("store: corruption in %s: %s; %s", e.Where, e.What, e.Remedy)
}

func (e *CorruptionError) Unwrap() error { return e.Err }

// A node that has forgotten its vote or its log could break Raft's guarantees by voting or acknowledging again. With
// --join, a node with an empty directory does not assume that it is new, and stays passive until it has been removed.
const remedy = "replace this node: start it with an empty directory and --join, remove it from the cluster, and add it again; " +
	"never start it with an older copy of its directory, which may lack votes and entries that it has acknowledged"
