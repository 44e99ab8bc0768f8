package command

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"coup/cluster/sshhosts"
	"coup/docker/agent"
)

// newPacketAgent returns the hidden command that runs in each node's helper container.
func newPacketAgent() *cobra.Command {
	var listen string
	cmd := &cobra.Command{
		Use:    "packet-agent [relay|answer]",
		Short:  "Serve the packet filter and probes of this network namespace over HTTP, or another helper role",
		Hidden: true,
		Args:   cobra.MaximumNArgs(2),
		RunE: func(cmd *cobra.Command, role []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return agent.Main(ctx, listen, role...)
		},
	}
	cmd.Flags().StringVar(&listen, "listen", ":4901", "address of the control server")
	return cmd
}

// newHostAgent returns the hidden command that coup runs on each machine of --hosts.
func newHostAgent() *cobra.Command {
	return &cobra.Command{
		Use:    sshhosts.AgentCommand,
		Short:  "Manage the node on this machine, controlled over standard input and output",
		Hidden: true,
		RunE:   func(_ *cobra.Command, role []string) error { return sshhosts.Serve(role...) },
	}
}
