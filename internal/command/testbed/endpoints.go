package testbed

import (
	"context"
	"errors"
	"fmt"

	"coup/docker"
	"coup/internal/usage"
	"coup/systems"
	"coup/systems/endpoints"
	"coup/systems/file"
)

// atEndpoints returns the environment of a running system that coup reaches only as a client.
func (b *Testbed) atEndpoints() Environment {
	return Environment{
		Name:         endpoints.Name,
		Capabilities: b.Endpoints.Capabilities,
		Start:        endpoints.Start,
		DryRun:       endpoints.DryRun,
		Clean: func(ctx context.Context, o docker.CleanOptions) ([]string, error) {
			if !b.Endpoints.Given() {
				return nil, nil
			}
			return b.Endpoints.Clean(ctx, o.DryRun, o.Force)
		},
	}
}

// CheckEndpoints rejects invalid endpoints and the settings that contradict them, before anything is contacted.
func (b *Testbed) CheckEndpoints(environment string) error {
	switch {
	case !b.Endpoints.Given() && len(b.Endpoints.AcceptedRisks) > 0:
		return usage.Errorf("--accept-risk applies only with --endpoints")
	case !b.Endpoints.Given() && environment != endpoints.Name:
		return nil
	case environment != "" && environment != "auto" && environment != endpoints.Name:
		return usage.Errorf("--env: the nodes are endpoints: use --env %s, not %s", endpoints.Name, environment)
	case b.NamesPods() || len(b.Machines.Names) > 0 || b.Containers.DiskHelper:
		return usage.Errorf("--endpoints cannot be combined with pods, --hosts or --disk-helper")
	}
	if err := b.Endpoints.Parse(); err != nil {
		return usage.Wrap(err)
	}
	return nil
}

// SystemAtEndpoints returns the system behind the endpoints. name is a system file, or empty.
func (b *Testbed) SystemAtEndpoints(name string, containers ...string) (*endpoints.System, error) {
	if len(containers) > 0 {
		return nil, errors.New("--endpoints cannot be combined with --containers")
	}
	if name != "" && !file.Is(name) {
		return nil, fmt.Errorf("--system: the clients of %s assume that they have the servers to themselves. With "+
			"--endpoints, omit --system, or name a system file", name)
	}
	b.Endpoints.SystemFile = name
	return b.Endpoints.System(name)
}

// findSystemAtEndpoints is SystemAtEndpoints for FindSystem.
func (b *Testbed) findSystemAtEndpoints(name string, containers []string, convert conversion) (systems.System, error) {
	b.Endpoints.ConvertFile = convert
	s, err := b.SystemAtEndpoints(name, containers...)
	if err != nil {
		return nil, err
	}
	return s, nil
}
