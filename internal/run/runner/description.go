package runner

import (
	"cmp"
	"slices"
	"strings"

	"coup/internal/spec"
	"coup/systems"
)

// Description returns the settings of `coup run` that stand for the configuration, the workload and the faults of a
// run. It is the same whether the options come from flags, a Go test, the seed of a sweep or a stored run. declared has
// the defaults of the system.
func (o Options) Description(declared spec.Key) spec.Spec {
	s := spec.New("run").With("env", o.Environment).With("seed", o.Seed).With("nodes", o.Nodes)
	s = s.With("duration", o.Duration).With("rate", o.Rate).With("concurrency", o.Concurrency).With("keys", o.Keys)
	s = s.With("interval", o.Interval).With("op-timeout", o.OpTimeout)
	s = s.With("faults", cmp.Or(strings.Join(slices.Concat(o.Faults, o.Trouble), ","), "none"))
	s = s.With("overlap", o.Overlap).With("like", o.Like).With("store", o.Store)
	s = s.With("workload", o.Workload).With("mix", o.Mix).With("value-size", o.ValueSize)
	s = s.With("api", o.API).With("sessions", o.Sessions).With("action-log", o.ActionLog)
	s = s.With("consistency", o.Consistency).With("isolation", o.Isolation).With("reads", o.Reads)
	return s.WithAll("node-flag", o.NodeFlags).WithAll("vary", o.Vary).WithoutDefaults(declared)
}

// DeclaredBy returns the defaults that a system sets.
func DeclaredBy(system systems.System) spec.Key {
	var declared spec.Spec
	if consistency := systems.Consistency(system); consistency != "" {
		declared = declared.With("consistency", consistency)
	}
	if isolating, ok := system.(systems.Isolating); ok && isolating.Isolation() != "" {
		declared = declared.With("isolation", isolating.Isolation())
	}
	return declared.Key()
}
