package runner

import (
	"cmp"
	"slices"

	"coup/checker/model"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

// The values of Options.Mix.
const (
	// FullMix adds targeted read-only clients, varied keys and values, deletes, and final reads at every node.
	FullMix = "full"
	// BasicMix is the workload alone, on a few keys with small numbers.
	BasicMix = "basic"
)

// readers returns the number of read-only clients: one for each node and three for reads that block, but no more than
// there are other clients.
func (o Options) readers() int {
	if o.Mix != FullMix || !workload.HasReaders(o.Workload) {
		return 0
	}
	return min(o.Nodes+3, o.Concurrency)
}

// variedSizes returns the function that gives each value its size, or nil if sizes do not vary. Sizes above the
// limit that the system declares become that limit.
func (o Options) variedSizes(c workload.Capabilities, t cluster.Traits) func(int64) int {
	if o.Mix != FullMix || !c.LargeValues || o.ValueSize > 0 {
		return nil
	}
	return func(n int64) int { return min(workload.ValueSize(n), cmp.Or(t.MaxValueSize, workload.MaxValueSize)) }
}

// maxValueSize returns the size that a value of the run may have, in bytes, or 0 if sizes do not vary.
func (s Setup) maxValueSize() int {
	t := traits(s.System)
	if s.Options.variedSizes(s.capabilities(), t) == nil {
		return 0
	}
	return cmp.Or(t.MaxValueSize, workload.MaxValueSize)
}

// operations returns the operation types that the workload generates for a client with these capabilities.
func (o Options) operations(c workload.Capabilities) []history.F {
	all := slices.DeleteFunc(model.Does(o.Model()), func(f history.F) bool { return f == history.CAS && c.NoCAS })
	if c.Delete && o.Mix == FullMix {
		all = append(all, history.Delete)
	}
	return all
}

// valueSizes finds the largest value that was written, if sizes vary.
type valueSizes struct {
	nopTracker
	size    func(value int64) int // nil if they do not
	largest int                   // in bytes
}

func (v *valueSizes) completed(_ workload.Op, done *history.Op) {
	if v.size == nil || done.Outcome != history.OK {
		return
	}
	switch value := done.In.(type) {
	case history.Int:
		v.largest = max(v.largest, v.size(int64(value)))
	case history.Pair:
		v.largest = max(v.largest, v.size(value[1]))
	}
}

// declared returns the words of the client's declaration that the run uses.
func (s Setup) declared() []string {
	if d, ok := s.System.(systems.Declarer); ok {
		return nemesis.Without(d.DeclaredOperations(), s.Options.Omit...)
	}
	return nil
}

// Optional returns the operations of the workload that Options.Omit may name.
func (s Setup) Optional() []string { return workload.Optional(s.Options.Workload, s.declared()) }

// capabilities returns the client's capabilities that the run's workload uses.
func (s Setup) capabilities() workload.Capabilities {
	if traits := workload.TraitsOf(s.Options.Workload); !traits.Registers && !traits.Revisions {
		return workload.Capabilities{}
	}
	c, _ := workload.ParseCapabilities(s.declared()) // Check has already rejected an invalid declaration
	if !workload.TraitsOf(s.Options.Workload).PlainRegisters {
		return workload.Capabilities{NoCAS: c.NoCAS, RevisionCapabilities: c.RevisionCapabilities}
	}
	return c
}

// clients returns a function that creates the client of one process.
func (s Setup) clients(nodes systems.Connection) func() workload.Client {
	if !s.capabilities().LargeValues {
		return nodes.Client
	}
	size := s.Options.variedSizes(s.capabilities(), traits(s.System))
	if size == nil {
		size = func(int64) int { return s.Options.ValueSize }
	}
	return func() workload.Client { return workload.TextValues(nodes.Client(), size) }
}
