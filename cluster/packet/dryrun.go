package packet

import (
	"context"
	"net/netip"

	"coup/cluster"
)

// DryRun returns a network without nodes. It only reports which disturbances would work.
func DryRun(features func(context.Context) ([]cluster.Capability, error)) *Network {
	return NewNetwork(map[string]Member{"": {Address: netip.Addr{}, Endpoint: dryRunEndpoint{features: features}}})
}

// dryRunEndpoint is the Endpoint of a dry run. It implements only Features.
type dryRunEndpoint struct {
	Endpoint
	features func(context.Context) ([]cluster.Capability, error)
}

// Features implements Endpoint.
func (f dryRunEndpoint) Features(ctx context.Context) ([]cluster.Capability, error) {
	return f.features(ctx)
}
