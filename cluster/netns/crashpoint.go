//go:build linux

package netns

import (
	"coup/cluster/crashpoint"
	"coup/cluster/powerfs"
)

var _ crashpoint.Cluster = (*local)(nil)

// CrashPointsPossible implements crashpoint.Cluster.
func (*local) CrashPointsPossible(crashpoint.Op) error { return powerfs.Possible() }
