package testbed

import (
	"context"

	"coup/cluster"
	"coup/raftlab/sim"
)

// inSimulator runs nodes inside this process, in virtual time.
var inSimulator = Environment{
	Name: Simulator,
	Capabilities: func(context.Context) []cluster.Capability {
		return []cluster.Capability{{Name: "virtual time", OK: true,
			Detail: "nodes run inside the coup process, with no requirements"}}
	},
	DryRun: func(_ context.Context, nodes int, _ cluster.Software) cluster.Cluster { return sim.DryRun(nodes) },
}
