// Package crashdriver injects the faults that use crash points, which package nemesis declares. It arms nodes, provokes
// the file operations that it wants with a trigger, and acts on a node that reaches one. Package crashpoint has the
// mechanism in the node's file system, and chooses the points.
package crashdriver

import "coup/nemesis"

func init() { nemesis.RegisterCrashDriver(driver{}) }

// driver implements nemesis.CrashDriver.
type driver struct{}
