// Package coup builds the coup command line around a system of your own. A program that calls [Main] has every coup
// command, and tests your system by default:
//
//	func main() { coup.Main(server) }
//
// To test a system from "go test", import [coup/couptest] instead. It compiles much faster, because it includes
// neither the command line nor raftnode. Every name in this package other than Main forwards to couptest.
package coup

import (
	"testing"

	"coup/couptest"
	"coup/host"
	"coup/internal/command"
	"coup/systems"
)

// Main runs the coup command line with the arguments of this process, and exits. Commands test the given system unless
// --system names another one. The system may be nil, for a program that only adds workloads with
// [couptest.Register].
func Main(system systems.System) { command.Main(system) }

// Plan is an alias for [couptest.Plan].
type Plan = couptest.Plan

// Server is an alias for [systems.Server].
type Server = systems.Server

// ErrMismatch is the same error as [couptest.ErrMismatch].
var ErrMismatch = couptest.ErrMismatch

// Failed calls [couptest.Failed].
func Failed(err error) error { return couptest.Failed(err) }

// Test calls [couptest.Test].
func Test(t *testing.T, p Plan) {
	t.Helper()
	couptest.Test(t, p)
}

// Simulate calls [couptest.Simulate].
func Simulate(t *testing.T, p Plan, start host.Start) {
	t.Helper()
	couptest.Simulate(t, p, start)
}
