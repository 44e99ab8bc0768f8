package file

import (
	"context"
	"errors"

	"coup/cluster"
	"coup/internal/namespace"
	"coup/systems"
)

// currentNamespace returns the namespace of the latest run that has connected, or "" if coup started its nodes afresh.
func (s *System) currentNamespace() string {
	name, _ := s.admins.namespace.Load().(string)
	return name
}

// RemoveNamespace removes the schema or the keys of a run from nodes that outlive it. It does nothing if the client
// program cannot clean up.
func (s *System) RemoveNamespace(ctx context.Context, o systems.Settings, nodes []cluster.Node) error {
	name := namespace.Of(o.Cluster.KeyPrefix)
	switch {
	case name == "":
		return nil
	case s.usesSQL(o):
		return s.database.RemoveNamespace(ctx, name, nodes)
	case !s.CleansUp():
		return nil
	}
	var failures []error
	for _, node := range nodes {
		if err := s.CleanUp(ctx, node, nodes, name+"-"); err != nil {
			failures = append(failures, err)
		}
	}
	if len(failures) < len(nodes) { // replicas refuse
		return nil
	}
	return errors.Join(failures...)
}
