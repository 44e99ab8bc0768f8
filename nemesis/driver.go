package nemesis

import "context"

// Two faults are too large for one file. This package declares them, so that their names, options and records are
// known everywhere, and a driver injects them. A driver builds on this package, so it registers itself from its init
// function, as with database/sql. Package systems imports both drivers.
var (
	crashDriver    CrashDriver                                        // internal/run/crashdriver
	reconfigDriver func(context.Context, *Scene) (Installed, Outcome) // internal/run/reconfig
)

// A CrashDriver injects the faults that use crash points.
type CrashDriver interface {
	// Install implements [Fault.Do].
	Install(ctx context.Context, c CrashFault, s *Scene) (Installed, Outcome)
	// HitFirstStart implements [Fault.HitFirstStart].
	HitFirstStart(ctx context.Context, c CrashFault, s *Scene) (Installed, Outcome)
}

// RegisterCrashDriver sets the driver of the faults that use crash points. It is for coup's own use.
func RegisterCrashDriver(d CrashDriver) { crashDriver = d }

// RegisterReconfigDriver sets the function that injects concurrent-reconfig. It is for coup's own use.
func RegisterReconfigDriver(do func(context.Context, *Scene) (Installed, Outcome)) {
	reconfigDriver = do
}
