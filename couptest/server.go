package couptest

import "coup/systems"

// A Server describes a system whose nodes all start in the same way and whose client is one function. For anything
// more, embed it or implement [systems.System].
type Server = systems.Server

// Maintenance declares an operation such as a compaction, for the field of that name in [Server].
type Maintenance = systems.Maintenance

// ErrMismatch is the error that a client returns for a compare-and-set whose key did not hold the expected value.
var ErrMismatch = systems.ErrMismatch

// Failed marks an error as proof that the operation had no effect and never will have one, such as a refused connection
// or a request that the server rejected before acting on it. Marking any other error, such as a timeout, causes false
// positives.
func Failed(err error) error { return systems.Failed(err) }
