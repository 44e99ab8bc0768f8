package workload

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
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

// These workloads are registered before any init function runs, so that help shows them first and in this order.
// Another built-in workload needs no entry here: it calls registerBuiltIn from its own file.
var _ = registerBuiltIn(registerWorkload, documentWorkload, setWorkload, logWorkload, lockWorkload, watchWorkload,
	ephemeralWorkload, appendWorkload, bankWorkload, queueWorkload, counterWorkload, idsWorkload, mvccWorkload,
	retentionWorkload)

// An entry is a registered Definition. It implements Workload.
type entry struct {
	definition  Definition
	userDefined bool
	invalid     error // why the definition cannot be used
}

func (e *entry) Name() string        { return e.definition.Name }
func (e *entry) Model() string       { return e.definition.Checker }
func (e *entry) Summary() string     { return e.definition.Summary }
func (e *entry) Load(o Options) Load { return e.definition.Load(o) }

var registry struct {
	sync.Mutex
	entries []*entry
}

// registerBuiltIn is like Register, for coup's own workloads. Its result only lets a variable declaration call it.
func registerBuiltIn(all ...Definition) bool {
	for _, d := range all {
		add(d, false)
	}
	return true
}

// Register adds a workload to this program, and replaces any other of the same name, including a built-in one. Call it
// from an init function, or at least before anything looks the workload up.
//
// If the definition is invalid, [Find] returns the reason, so a run of the workload is refused with that message.
func Register(d Definition) { add(d, true) }

func add(d Definition, userDefined bool) {
	registry.Lock()
	defer registry.Unlock()
	e := &entry{definition: d, userDefined: userDefined, invalid: d.validate()}
	if e.invalid == nil && d.Checker == "" {
		e.definition = d.withOwnModel()
	}
	if at := slices.IndexFunc(registry.entries, func(e *entry) bool { return e.Name() == d.Name }); at >= 0 {
		registry.entries[at] = e
	} else {
		registry.entries = append(registry.entries, e)
	}
}

func entries() []*entry {
	registry.Lock()
	defer registry.Unlock()
	return slices.Clone(registry.entries)
}

// All returns all valid workloads, with the built-in ones first.
func All() (all []Workload) {
	for _, e := range entries() {
		if e.invalid == nil {
			all = append(all, e)
		}
	}
	return all
}

// Find returns the workload with the given name. An empty name means [Default].
func Find(name string) (Workload, error) {
	e, err := find(name)
	if err != nil {
		return nil, err
	}
	return e, nil
}

func find(name string) (*entry, error) {
	name = cmp.Or(name, Default)
	var names []string
	for _, e := range entries() {
		switch {
		case e.Name() != name:
			names = append(names, e.Name())
		case e.invalid != nil:
			return nil, fmt.Errorf("the workload %q is not defined correctly: %w", name, e.invalid)
		default:
			return e, nil
		}
	}
	return nil, fmt.Errorf("there is no workload %q: use %s", name, strings.Join(names, ", "))
}

// TraitsOf returns the traits of the named workload, or none if there is no such workload.
func TraitsOf(name string) Traits {
	if e, err := find(name); err == nil {
		return e.definition.Traits
	}
	return Traits{}
}

// IsUserDefined reports whether the named workload was added with [Register].
func IsUserDefined(name string) bool {
	e, err := find(name)
	return err == nil && e.userDefined
}
