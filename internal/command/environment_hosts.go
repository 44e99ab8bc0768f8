package command

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/cluster/hosts"
	"coup/docker"
)

const hostsName = "hosts"

// onHosts has a node on each of some machines that ssh reaches.
func (a *app) onHosts() environment {
	return environment{
		name:         hostsName,
		capabilities: a.machines.Capabilities,
		start:        a.machines.Start,
		dryRun:       a.machines.DryRun,
		clean: func(ctx context.Context, o docker.CleanOptions) ([]string, error) {
			return a.machines.Clean(ctx, o.DryRun, o.Force)
		},
	}
}

func (a *app) bindHosts(flags *pflag.FlagSet) {
	flags.StringSliceVar(&a.machines.Names, "hosts", nil,
		"`machines` for --env hosts, a node on each, as ssh knows them: a,b,user@c")
}

// newHostAgent makes the command by which coup runs on such a machine.
func newHostAgent() *cobra.Command {
	return &cobra.Command{
		Use:    hosts.AgentCommand,
		Short:  "Keep the node of this machine, as coup tells over the standard streams",
		Hidden: true,
		RunE:   func(_ *cobra.Command, role []string) error { return hosts.Serve(role...) },
	}
}
