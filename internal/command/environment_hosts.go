package command

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/cluster/sshhosts"
	"coup/docker"
)

const hostsName = "hosts"

// onHosts returns the environment that runs one node on each of several machines, over SSH.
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
		"SSH destinations for --env hosts, one node on each of these `machines`: a,b,user@c")
}

// newHostAgent returns the hidden command that coup runs on each of those machines.
func newHostAgent() *cobra.Command {
	return &cobra.Command{
		Use:    sshhosts.AgentCommand,
		Short:  "Manage the node on this machine, controlled over standard input and output",
		Hidden: true,
		RunE:   func(_ *cobra.Command, role []string) error { return sshhosts.Serve(role...) },
	}
}
