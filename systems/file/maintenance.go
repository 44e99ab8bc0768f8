package file

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/cluster"
	"coup/history"
	"coup/systems"
)

// requestMaintenance is the request for a maintenance operation. Its key names the operation.
const requestMaintenance history.F = "maintenance"

// maintenanceTable is the TOML form of systems.Maintenance.
type maintenanceTable struct {
	Command   []string `toml:"command"`   // runs in the node; may have placeholders
	Request   string   `toml:"request"`   // the key of a request to the client program
	Argument  string   `toml:"argument"`  // its value, such as a statement
	Operation string   `toml:"operation"` // an operation of the workload
	On        string   `toml:"on"`
	Blocks    bool     `toml:"blocks"`
	Timeout   string   `toml:"timeout"`
	MinNodes  int      `toml:"min_nodes"`
	Workloads []string `toml:"workloads"`
}

var _ systems.MaintenanceProvider = (*System)(nil)

// MaintenanceOperations implements systems.MaintenanceProvider.
func (s *System) MaintenanceOperations() (all []systems.Maintenance) {
	for _, name := range slices.Sorted(maps.Keys(s.Maintenance)) {
		d := s.Maintenance[name]
		m := systems.Maintenance{Name: name, On: d.On, Blocks: d.Blocks, Operation: history.F(d.Operation),
			Workloads: d.Workloads, MinNodes: d.MinNodes}
		m.Timeout, _ = duration("timeout", d.Timeout, time.Minute) // see validateMaintenance
		if len(d.Command) > 0 && d.Command[0] != "" {
			m.Command = s.command(d.Command)
		}
		if d.Request != "" {
			r := request{Op: requestMaintenance, Key: d.Request}
			if d.Argument != "" {
				r.Value = d.Argument
			}
			m.Do = func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
				_, err := s.adminRequest(ctx, nodes, at, r)
				return err
			}
		}
		all = append(all, m)
	}
	return append(all, s.schemaChanges()...)
}

// validateMaintenance reports the first error in the [maintenance] table. known lists the valid placeholders.
func (s *System) validateMaintenance(known []string) error {
	for _, name := range slices.Sorted(maps.Keys(s.Maintenance)) {
		d := s.Maintenance[name]
		_, err := duration("timeout", d.Timeout, time.Minute)
		for _, word := range d.Command {
			if err == nil {
				err = checkPlaceholders(word, s.inCommands(known))
			}
		}
		if _, taken := s.Fault[name]; taken {
			err = errors.New("a fault has the same name: choose another")
		} else if d.Argument != "" && d.Request == "" {
			err = errors.New("argument applies only to a request: remove it")
		}
		if err != nil {
			return fmt.Errorf("maintenance %q: %w", name, err)
		}
	}
	return systems.CheckMaintenance(s)
}
