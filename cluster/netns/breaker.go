//go:build linux

package netns

import (
	"errors"

	"coup/cluster"
	"coup/cluster/powerfs"
	"coup/cluster/vdso"
)

// ByMachine implements cluster.MachineBreaker. If the program has failpoints, only those are used.
func (c *local) ByMachine(part cluster.Part) error {
	switch {
	case c.Options.Failpoints:
		return errors.New("the program has failpoints")
	case part == cluster.Disk:
		return powerfs.Possible()
	}
	return vdso.Possible()
}

// Fsync implements cluster.Disks.
func (c *local) Fsync() string {
	if powerfs.Possible() != nil {
		return ""
	}
	return cluster.SimulatedFsync
}
