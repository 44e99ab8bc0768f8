package systems

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history"
	"coup/nemesis/catalogue"
	"coup/nemesis/maintenance"
	"coup/nemesis/witness"
	"coup/workload"
)

// Maintenance declares something that an operator asks a running system to do, such as a compaction, a backup or a
// leader transfer. The default run performs it under load, and injects faults during it and just after it.
//
// Set exactly one of Do, Command and Operation. The first two must not change the data that clients see, and should
// return only when the work is done. Two calls may run at once, also on the same node.
type Maintenance struct {
	Name     string        // selects it in --faults: lowercase letters, digits and dashes
	On       string        // "leader" or "follower"; empty for any node
	Blocks   bool          // the node, and the nodes that depend on it, need not serve until it returns or times out
	Timeout  time.Duration // of one call, up to a minute; 0 means 10 s
	MinNodes int           // smaller clusters skip it; a leader transfer needs 2

	// Do sends the request to the node at. nodes are all current nodes. Errors mean the same as for [Server.Ask].
	Do func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error
	// Command returns a command line to run in the node. Simulated nodes cannot run commands.
	Command func(cluster.Launch) []string
	// Operation is an operation of the workload, whose checker knows what it changes; see [workload.Maintainer].
	Operation history.F

	// Workloads lists the workloads with which it runs. Empty means all, which is not possible with Operation.
	Workloads []string
}

// A MaintenanceProvider is a system that has maintenance operations.
type MaintenanceProvider interface {
	// MaintenanceOperations returns the operations. It may be called before Check.
	MaintenanceOperations() []Maintenance
}

// MaintenanceOperations implements MaintenanceProvider.
func (s *Server) MaintenanceOperations() []Maintenance { return s.Maintenance }

func maintenanceOf(s System) []Maintenance {
	if p, ok := s.(MaintenanceProvider); ok {
		return p.MaintenanceOperations()
	}
	return nil
}

// CheckMaintenance returns the first error in the maintenance operations that s declares.
func CheckMaintenance(s System) error {
	all := maintenanceOf(s)
	for i, m := range all {
		if slices.ContainsFunc(all[:i], func(other Maintenance) bool { return other.Name == m.Name }) {
			return fmt.Errorf("two maintenance operations are named %q", m.Name)
		}
		if err := m.validate(); err != nil {
			return fmt.Errorf("maintenance %q: %w", m.Name, err)
		}
	}
	return nil
}

func (m Maintenance) validate() error {
	for _, name := range m.Workloads {
		w, err := workload.Find(name)
		if err != nil {
			return err
		}
		if m.Operation == "" {
			continue
		}
		if _, has := w.Load(workload.Options{Nodes: []string{"n1"}}).(workload.Maintainer); !has {
			return fmt.Errorf("the workload %s has no maintenance operations: remove it from the workloads", name)
		}
	}
	return catalogue.ValidateMaintenance(m.forNemesis())
}

func (m Maintenance) forNemesis() maintenance.Operation {
	n := maintenance.Operation{Name: m.Name, On: m.On, Blocks: m.Blocks, Timeout: m.Timeout, Command: m.Command,
		F: m.Operation, Workloads: m.Workloads, MinNodes: m.MinNodes}
	if m.Do != nil {
		n.Request = m.request
	}
	return n
}

// request calls Do, and classifies its error.
func (m Maintenance) request(ctx context.Context, at cluster.Node, nodes []cluster.Node) (history.Type, error) {
	_, err := guarded(ctx, at, func() (struct{}, error) { return struct{}{}, m.Do(ctx, at, nodes) })
	switch {
	case err == nil:
		return history.OK, nil
	case errors.As(err, new(impossible)):
		witness.Report(ctx, fmt.Sprintf("%s gave an impossible response to %s: %v", at.ID, m.Name, err))
	case Harmless(err):
		return history.Fail, err
	}
	return history.Info, err
}
