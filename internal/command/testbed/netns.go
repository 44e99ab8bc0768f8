package testbed

import (
	"context"
	"fmt"

	"coup/cluster/netns"
	"coup/docker"
	"coup/systems"
)

// inNamespaces runs nodes as processes in network namespaces. The command itself enters a namespace to reach them.
var inNamespaces = Environment{
	Name:         Namespaces,
	Capabilities: netns.Capabilities,
	Start:        netns.Start,
	DryRun:       netns.DryRun,
	Warn: func(runs systems.System) error {
		s, may := runs.(interface{ ChangesUser() string })
		if !may || s.ChangesUser() == "" || netns.Users() == nil {
			return nil
		}
		return fmt.Errorf("nodes of %s call %s, which requires running coup as root: without it, a process cannot switch users",
			runs.Name(), s.ChangesUser())
	},
	Clean:   func(ctx context.Context, o docker.CleanOptions) ([]string, error) { return netns.Clean(ctx, o.DryRun) },
	inside:  netns.Inside,
	enterIt: netns.Enter,
}
