package workload

import (
	"fmt"
	"strings"
)

// Workload is what clients do to a system. What must then hold of it, package checker knows by its name.
type Workload interface {
	// Name is what --workload takes.
	Name() string
	// Summary is one line for people: what clients do, and what must hold.
	Summary() string
	// Model is what package checker holds the objects to.
	Model() string
	// Load returns a new load, a function of its options alone.
	Load(Options) Load
}

// Load is the generator of a whole run.
type Load interface {
	Generator
	// Final returns what is read once the load is over and everything has healed. Keys and FirstProcess are the load's to
	// set.
	Final(FinalReadOptions) Final
}

// Final reads everything a last time, and is Done when all was read or time is up.
type Final interface {
	Generator
	Missing() []string // what could not be read yet
	Wanted() int       // how many reads must succeed
}

// Of what consistency the reads of a load are. The final reads are always linearizable.
const (
	Linearizable = "linearizable" // the leader answers
	// the node that is asked answers, once it knows from the leader how far it must have come
	Follower = "follower"
	Lease    = "lease" // by the leader's lease, where it has one
	Mixed    = "mixed" // one of these, as drawn
)

// The names of workloads. Default is that of a run that names none.
const (
	Default   = "registers"
	Documents = "documents"
)

var all = []Workload{registers, documents, sets, logs, leases, observed, ephemerals, lists, banks, queues, counters,
	uniqueIDs}

// kind is a Workload: what its methods return.
type kind struct {
	name, model, summary string
	load                 func(Options) Load
}

func (k kind) Name() string        { return k.name }
func (k kind) Model() string       { return k.model }
func (k kind) Summary() string     { return k.summary }
func (k kind) Load(o Options) Load { return k.load(o) }

// All are the workloads that there are.
func All() []Workload { return append([]Workload(nil), all...) }

// Find finds a workload by its name; an empty name stands for Default.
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
				freeze: g.freeze, ended: g.ended})
		}}
	// documents is a load of registers, each of which its client keeps in several keys.
	documents = kind{Documents, "register",
		"the same with transactions on several keys, lists and watches: what they tell must fit together, too",
		func(o Options) Load { return NewRegisters(o.basic()) }}
)

// Final implements Load.
func (g *Registers) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess = g.Written(), g.UnusedProcess()
	if !g.options.Varied {
		return NewFinalReads(o)
	}
	if o.Alone {
		return NewReplicaReads(o, nil)
	}
	return NewReplicaReads(o, g.servers.reliable(o.Nodes))
}

// Wanted implements Final.
func (g *FinalReads) Wanted() int { return len(g.options.Keys) }
