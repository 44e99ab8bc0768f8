package command

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/cluster"
	"coup/docker"
	"coup/docker/agent"
	"coup/internal/process"
)

const dockerName = "docker"

// inDocker returns the environment that runs nodes in containers, on any daemon that implements Docker's API.
func (a *app) inDocker() environment {
	return environment{
		name: dockerName,
		capabilities: func(ctx context.Context) (found []cluster.Capability) {
			// The probe starts containers, which would outlive an interrupted coup.
			process.PostponeSignals(ctx, func(ctx context.Context) { found = a.containers.Capabilities(ctx) })
			return found
		},
		start: func(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
			return a.containers.Start(ctx, o)
		},
		dryRun: func(ctx context.Context, nodes int, runs cluster.Software) cluster.Cluster {
			return a.containers.DryRun(ctx, nodes, runs)
		},
		clean: func(ctx context.Context, o docker.CleanOptions) ([]string, error) {
			if err := docker.Ping(ctx); err != nil {
				return nil, &skipped{err}
			}
			return docker.Clean(ctx, o)
		},
	}
}

// bindDiskHelper adds --disk-helper. The helper has nearly full root privileges, so the user must opt in.
func (a *app) bindDiskHelper(flags *pflag.FlagSet) {
	flags.BoolVar(&a.containers.DiskHelper, "disk-helper", false,
		"enable power loss and disk faults in containers; runs a helper with almost full root privileges on the Docker host")
}

// newPacketAgent returns the hidden command that runs in each node's helper container.
func newPacketAgent() *cobra.Command {
	var listen string
	cmd := &cobra.Command{
		Use:    "packet-agent [relay|answer]",
		Short:  "Serve the packet filter and probes of this network namespace over HTTP, or another helper role",
		Hidden: true,
		Args:   cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, role []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return agent.Main(ctx, listen, role...)
		},
	}
	cmd.Flags().StringVar(&listen, "listen", ":4901", "address of the control server")
	return cmd
}
