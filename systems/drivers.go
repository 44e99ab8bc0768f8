package systems

// Every program that can start a cluster imports this package, so it links the drivers that package nemesis calls.
import (
	_ "coup/internal/run/crashdriver"
	_ "coup/internal/run/reconfig"
)
