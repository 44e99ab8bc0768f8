package couptest

import "coup/workload"

// A Workload describes your own operations and the Porcupine model that their results must satisfy. See
// [workload.Definition] for its fields, and docs/guides/extend.md for a complete example.
type Workload = workload.Definition

// An Operation is one type of request in a [Workload].
type Operation = workload.Operation

// Register adds a workload to this program, so that a [Plan], a system file or --workload can name it. It replaces a
// built-in workload of the same name. Call it from an init function.
//
// The workload's operations reach the function Ask of a [Server] under their own names. If the workload is invalid, a
// run of it is refused with the reason.
func Register(w Workload) { workload.Register(w) }
