package cluster

import "context"

// Forming is Software whose first start differs from a restart, for example because one node bootstraps the cluster and
// the others join it. An environment uses it only if [Traits.Formation] is set.
type Forming interface {
	Software
	// Form starts each initial node once, in the order that the system needs.
	Form(ctx context.Context, nodes Starter) error
}

// A Starter is a cluster whose nodes have not all been started yet.
type Starter interface {
	Nodes() []Node
	// StartNodes starts nodes concurrently, with [Launch.First] set.
	StartNodes(ctx context.Context, ids ...string) error
	// Process returns the state of a node that has been started.
	Process(ctx context.Context, id string) (ProcessState, error)
}
