package systems

import (
	"context"
	"fmt"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/strategy"
)

// Attach returns a variant of s that tests existing nodes, such as running containers, instead of creating its own.
func Attach(s System, to cluster.Attachment) System { return attached{s, to} }

type attached struct {
	System
	to cluster.Attachment
}

// Traits implements cluster.Software. Failpoints are unavailable, because coup did not start the nodes.
func (a attached) Traits() cluster.Traits {
	t := a.System.Traits()
	t.Containers, t.Attached, t.Failpoints = true, &a.to, false
	if a.to.Pods != nil {
		// Admin commands name nodes by coup's IDs, which pods do not have. And a new pod is not found by its peers at once.
		t.AdminAPI = false
		t.Start = max(t.Start, podStart)
	}
	return t
}

// podStart is how long a node in a new pod may take to serve.
const podStart = time.Minute

// Faults implements FaultProvider.
func (a attached) Faults() []nemesis.Fault { return Faults(a.System) }

// Strategies implements StrategyProvider.
func (a attached) Strategies() []strategy.Strategy { return Strategies(a.System) }

// Process implements cluster.Software.
func (a attached) Process(cluster.Launch) (cluster.Process, error) {
	return cluster.Process{}, fmt.Errorf("%s is already running", a.Name())
}

// Program implements System.
func (a attached) Program(_ context.Context, given string) (string, error) {
	if given != "" {
		return "", fmt.Errorf("%s already runs in containers, so its program cannot be replaced", a.Name())
	}
	return "", nil
}
