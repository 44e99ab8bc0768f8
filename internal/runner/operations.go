package runner

import (
	"cmp"

	"coup/systems"
	"coup/workload"
)

// capabilities returns those of the client's capabilities that the run's workload uses.
func (s Setup) capabilities() workload.Capabilities {
	if !workload.UsesRegisters(s.Options.Workload) {
		return workload.Capabilities{}
	}
	c := systems.Capabilities(s.System)
	if cmp.Or(s.Options.Workload, workload.Default) != workload.Default {
		return workload.Capabilities{NoCAS: c.NoCAS}
	}
	return c
}

// clients returns a function that creates the client of one process.
func (s Setup) clients(nodes systems.Connection) func() workload.Client {
	if !s.capabilities().LargeValues {
		return nodes.Client
	}
	size := func(int64) int { return s.Options.ValueSize }
	return func() workload.Client { return workload.TextValues(nodes.Client(), size) }
}
