package testbed

import (
	"context"

	"coup/cluster"
	"coup/docker"
	_ "coup/internal/containerpool/dockertestpool" // runs the containers
	"coup/internal/process"
)

// inDocker returns the environment that runs nodes in containers, on any daemon that implements Docker's API.
func (b *Testbed) inDocker() Environment {
	return Environment{
		Name: Docker,
		Capabilities: func(ctx context.Context) (found []cluster.Capability) {
			// The probe starts containers, which would outlive an interrupted coup.
			process.PostponeSignals(ctx, func(ctx context.Context) { found = b.Containers.Capabilities(ctx) })
			return found
		},
		Start: func(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
			return b.Containers.Start(ctx, o)
		},
		DryRun: func(ctx context.Context, nodes int, runs cluster.Software) cluster.Cluster {
			return b.Containers.DryRun(ctx, nodes, runs)
		},
		Clean: func(ctx context.Context, o docker.CleanOptions) ([]string, error) {
			if err := docker.Ping(ctx); err != nil {
				return nil, &NotCleanedError{err}
			}
			return docker.Clean(ctx, o)
		},
	}
}
