package testbed

import (
	"context"
	"os"
	"path/filepath"

	"coup/cluster"
	"coup/docker"
	"coup/docker/containerpool/dockertestpool"
	"coup/internal/process"
)

// inDocker returns the environment that runs nodes in containers, on any daemon that implements Docker's API.
func (b *Testbed) inDocker() Environment {
	return Environment{
		Name: Docker,
		Capabilities: func(ctx context.Context) (found []cluster.Capability) {
			// The probe starts containers, which would outlive an interrupted coup.
			process.PostponeSignals(ctx, func(ctx context.Context) { found = b.withDockertest().Capabilities(ctx) })
			return found
		},
		Start: func(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
			return b.withDockertest().Start(ctx, o)
		},
		DryRun: func(ctx context.Context, nodes int, runs cluster.Software) cluster.Cluster {
			return b.withDockertest().DryRun(ctx, nodes, runs)
		},
		Clean: func(ctx context.Context, o docker.CleanOptions) ([]string, error) {
			if err := docker.Ping(ctx); err != nil {
				return nil, &NotCleanedError{err}
			}
			return b.withDockertest().Clean(ctx, o)
		},
	}
}

// withDockertest returns the user's settings for Docker, with dockertest to run the containers.
func (b *Testbed) withDockertest() docker.Environment {
	e := b.Containers
	e.Library = dockertestpool.Library{}
	e.TrialFile = trialFile()
	return e
}

// trialFile returns the file that caches the capabilities of the Docker daemon, or "" if the user has no cache.
func trialFile() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(cache, "coup", "docker-trial.json")
}

// ForgetCapabilities makes coup test the Docker daemon again.
func ForgetCapabilities() {
	_ = os.Remove(trialFile()) // there may be none, and one of another user is not used
}
