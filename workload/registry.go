package workload

import (
	"fmt"
	"strings"
)

// A Workload is a named pattern of client operations, together with the model that their results must satisfy.
type Workload interface {
	// Name returns the value of --workload that selects it.
	Name() string
	// Summary returns a one-line description of what clients do and what is checked.
	Summary() string
	// Model returns the name of the model in package checker against which the history is checked.
	Model() string
	// Load returns a new generator, whose behavior is determined by the options.
	Load(Options) Load
}

// A Load generates the operations of a whole run.
type Load interface {
	Generator
	// Final returns the generator of the final reads, which run after the load has ended and all faults are healed. It
	// sets the options Keys and FirstProcess itself.
	Final(FinalReadOptions) Final
}

// A Final generates the final reads. It is Done once all objects have been read or the deadline has passed.
type Final interface {
	Generator
	Missing() []string // keys that have not been read yet
	Wanted() int       // number of reads that must succeed
}

// The read modes of a load. The final reads are always linearizable.
const (
	Linearizable = "linearizable" // the leader serves the read
	// The node that receives the read serves it, after catching up to an index that it obtains from the leader.
	Follower = "follower"
	Lease    = "lease" // the leader serves the read from its lease, if it has one
	Mixed    = "mixed" // each read uses one of the other modes, chosen at random
)

// Workload names. Default is used if a run does not specify a workload.
const (
	Default   = "registers"
	Documents = "documents"
)

var all = []Workload{registers, documents, sets, logs, leases, observed, ephemerals, lists, banks, queues, counters,
	uniqueIDs}

// kind implements Workload.
type kind struct {
	name, model, summary string
	load                 func(Options) Load
}

func (k kind) Name() string        { return k.name }
func (k kind) Model() string       { return k.model }
func (k kind) Summary() string     { return k.summary }
func (k kind) Load(o Options) Load { return k.load(o) }

// All returns all workloads.
func All() []Workload { return append([]Workload(nil), all...) }

// Find returns the workload with the given name. An empty name means [Default].
func Find(name string) (Workload, error) {
	if name == "" {
		name = Default
	}
	var names []string
	for _, w := range all {
		if w.Name() == name {
			return w, nil
		}
		names = append(names, w.Name())
	}
	return nil, fmt.Errorf("there is no workload %q: use %s", name, strings.Join(names, ", "))
}

var (
	registers = kind{Default, "register", "read, write and compare-and-set keys: each must be a linearizable register",
		func(o Options) Load {
			g := NewRegisters(o)
			return withReaders(g, &g.pace, target{read: g.read, write: func() Op { return g.writeCold(false) },
				freeze: g.freeze, ended: g.ended, spared: g.spared})
		}}
	// documents is a register workload in which the client stores each register in several keys.
	documents = kind{Documents, "register",
		"the same with transactions on several keys, lists and watches: their results must also be consistent",
		func(o Options) Load { return NewRegisters(o.basic()) }}
)

// Final implements Load.
func (g *Registers) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess = g.Written(), g.UnusedProcess()
	if !g.options.Varied {
		return g.basicFinalReads(o)
	}
	if o.Alone {
		return NewReplicaReads(o, nil)
	}
	return NewReplicaReads(o, g.servers.reliable(o.Nodes))
}

// basicFinalReads returns final reads that try every node, so that a replica that has lost a key is noticed. Options
// without MovesOn are those of raftnode, whose replicas are compared by their state hashes instead.
func (g *Registers) basicFinalReads(o FinalReadOptions) Final {
	if o.Everywhere || !g.options.MovesOn {
		return NewFinalReads(o)
	}
	return NewReplicaReads(o, nil)
}

// Wanted implements Final.
func (g *FinalReads) Wanted() int { return len(g.options.Keys) }
