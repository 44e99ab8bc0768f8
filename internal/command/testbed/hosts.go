package testbed

import (
	"context"

	"coup/docker"
)

// onHosts returns the environment that runs one node on each of several machines, over SSH.
func (b *Testbed) onHosts() Environment {
	return Environment{
		Name:         Hosts,
		Capabilities: b.Machines.Capabilities,
		Start:        b.Machines.Start,
		DryRun:       b.Machines.DryRun,
		Clean: func(ctx context.Context, o docker.CleanOptions) ([]string, error) {
			return b.Machines.Clean(ctx, o.DryRun, o.Force)
		},
	}
}
