package nemesis

import "coup/cluster"

// Possible returns why the fault cannot be injected into a cluster, or nil if it can.
//
// Deprecated: Use [Fault.Check].
func (f Fault) Possible(c cluster.Cluster) error { return f.Check(c) }
