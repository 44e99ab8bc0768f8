package couptest

import "coup/systems"

// Server is a system whose nodes are all started alike, and asked by a function. Whoever needs more embeds it, or
// writes a systems.System.
type Server = systems.Server

// ErrMismatch is how a cas ends whose key did not hold what was expected.
var ErrMismatch = systems.ErrMismatch

// Failed is an error after which the operation certainly had no effect, and never will have one: a refused connection,
// or a refusal by the server before it did anything. To call anything else that makes false alarms.
func Failed(err error) error { return systems.Failed(err) }
