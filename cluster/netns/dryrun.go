//go:build linux

package netns

import (
	"context"
	"sync"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// DryRun returns a cluster that is never started, so that nemesis.Fault.Check can determine which faults would work. It
// tests the kernel's features when they are first needed.
func DryRun(ctx context.Context, count int, runs cluster.Software) cluster.Cluster {
	c := &local{Cluster: nodes.DryRun[*node]("netns", count, runs)}
	tried := sync.OnceValues(func() ([]cluster.Capability, error) {
		if !Inside() {
			return tryInside(ctx)
		}
		return tryFeatures()
	})
	c.Network = packet.DryRun(func(context.Context) ([]cluster.Capability, error) { return tried() })
	return c
}

// tryFeatures tests the kernel's packet features in a temporary network namespace.
func tryFeatures() (found []cluster.Capability, err error) {
	ns, err := packet.NewNamespace()
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	err = ns.Do(func() error {
		if err := loopbackUp(); err != nil {
			return err
		}
		found = packet.Features()
		return nil
	})
	return found, err
}
