package workload

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"coup/checker/specification"
	"coup/history"
)

// A Definition describes a workload, whether it is built in or added with [Register].
//
// Most workloads set Operations and Model. coup then generates the operations at random on a few keys at a time, and
// checks that the history of each key is linearizable with respect to the model. docs/guides/extend.md has an example.
// A workload for a data type that coup already checks sets Checker and Load instead.
type Definition struct {
	Name    string // the value of --workload; letters, digits, dashes and underscores
	Summary string // one line on what clients do and what is checked

	// Operations are the requests that clients send. Exactly one must be Final.
	Operations []Operation
	// Model specifies the object under one key. The input of each step is a [history.Input], and the output a
	// [history.Output]. Operations that failed are omitted, so a refusal that the model should check must be a result.
	// The functions must not modify a state, and may be called from several goroutines.
	Model porcupine.Model
	// OpsPerKey is the number of modifying operations after which a key is replaced by a new one. The default is 50.
	OpsPerKey int
	// MaxSteps is the budget for checking one key, in calls to Model. A key that needs more makes the run inconclusive.
	// The default is 1,000,000.
	MaxSteps int

	// Checker names a model of package checker, such as "queue", to use instead of Operations and Model.
	Checker string
	// Load returns a new generator, whose behavior is determined by the options. It is required with Checker. With Model
	// it replaces the random generator, and must name the operations with [history.Qualified].
	Load func(Options) Load
	// Traits describe Load.
	Traits Traits
	// Optional lists the words of a client's declaration that enable operations which Load can do without. The clusters
	// of a search use different subsets of them, so that a bug in one operation does not hide the others.
	Optional []string
}

// Traits tell a run which options a workload's generator uses.
type Traits struct {
	Readers   bool // it uses Options.Readers
	Registers bool // it reads and writes registers, and sends no cas if Options.Capabilities rules that out
	// PlainRegisters means that it does nothing else, and that each register is one key of the store. Deletes and large
	// values then apply too.
	PlainRegisters bool
	Revisions      bool // it uses the RevisionCapabilities of Options.Capabilities
	SQL            bool // it needs the built-in SQL client
}

// An Operation is one type of request in a [Definition].
type Operation struct {
	Name string // letters, digits, dashes and underscores; it may equal the name of a built-in operation
	// Weight is the operation's frequency relative to the others, up to 100. The default is 1. Every operation must
	// succeed several times under each fault, so a rare one prolongs a run.
	Weight int
	// Argument chooses the argument of a request: a history.Int, Text or List. It is nil if the operation has none.
	Argument func(Choice) history.Value
	// ReadOnly declares that the operation never modifies its object.
	ReadOnly bool
	// Final marks the operation that observes each key at the end of a run, to detect lost updates. It takes no argument.
	// If it is ReadOnly, coup also sends it to nodes that may be stale, and repeats it in later windows of a soak.
	Final bool
}

// A Choice is what the argument of a request may depend on. Anything else would keep a seed from reproducing a run.
type Choice struct {
	*rand.Rand
	Key string
	// Sequence numbers the requests for Key, from 1. Use it for values that must be unique.
	Sequence int
	// Succeeded holds the modifying operations on Key that have succeeded, oldest first. Use it to refer to their results.
	Succeeded []Call
}

// A Call is a request together with its result.
type Call struct {
	Operation        string
	Argument, Result history.Value
}

// The defaults and limits of a Definition.
const (
	defaultOpsPerKey = 50
	defaultMaxSteps  = 1_000_000 // Porcupine caches about 200 bytes and one state per step
	maxOperations    = 32
	maxWeight        = 100
)

var validName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,39}$`)

const nameRule = "use up to 40 letters, digits, dashes and underscores, starting with a letter"

// protocolRequests are the requests that client programs get besides operations.
var protocolRequests = []string{"hello", "ready", "role", "list-members", "add-member", "remove-member", "add-learner",
	"promote-member"}

// validate returns an error that says how to correct the definition.
func (d Definition) validate() error {
	steps := d.Model.Step != nil || d.Model.StepContext != nil
	switch {
	case !validName.MatchString(d.Name):
		return errors.New("its Name is invalid: " + nameRule)
	case d.Checker != "" && (steps || len(d.Operations) > 0):
		return errors.New("it has both a Checker and its own Operations or Model: remove one of them")
	case d.Checker != "" && d.Load == nil:
		return errors.New("it has a Checker, so it needs a Load")
	case d.Checker != "":
		return nil
	case d.Model.Init == nil || !steps:
		return errors.New("its Model needs the functions Init and Step")
	case len(d.Operations) == 0 || len(d.Operations) > maxOperations:
		return fmt.Errorf("it needs 1 to %d Operations", maxOperations)
	case d.OpsPerKey < 0 || d.MaxSteps < 0:
		return errors.New("OpsPerKey and MaxSteps must not be negative")
	}
	finals, readOnly := 0, true
	for i, o := range d.Operations {
		switch {
		case !validName.MatchString(o.Name):
			return fmt.Errorf("the operation name %q is invalid: %s", o.Name, nameRule)
		case slices.Contains(protocolRequests, strings.ReplaceAll(o.Name, "_", "-")):
			return fmt.Errorf("%s is a request of the client protocol: rename the operation", o.Name)
		case slices.ContainsFunc(d.Operations[:i], func(earlier Operation) bool { return earlier.Name == o.Name }):
			return fmt.Errorf("two operations are named %s", o.Name)
		case o.Weight < 0 || o.Weight > maxWeight:
			return fmt.Errorf("the Weight of %s must be from 0 to %d", o.Name, maxWeight)
		case o.Final && o.Argument != nil:
			return fmt.Errorf("%s is Final, so it cannot have an Argument", o.Name)
		case o.Final:
			finals++
		}
		readOnly = readOnly && o.ReadOnly
	}
	if finals != 1 {
		return fmt.Errorf("exactly one operation must be Final, to observe each key at the end of a run, but %d are", finals)
	}
	if readOnly {
		return errors.New("all its operations are ReadOnly, so no fault could cause a violation: add one that modifies a key")
	}
	return nil
}

// final returns the operation that observes a key at the end of a run.
func (d Definition) final() Operation {
	return d.Operations[slices.IndexFunc(d.Operations, func(o Operation) bool { return o.Final })]
}

// withOwnModel makes the operations and the model known to packages history and checker. It returns a definition that
// refers to the model by name and has a Load, like that of any other workload.
func (d Definition) withOwnModel() Definition {
	d.Operations = slices.Clone(d.Operations)
	var rows []history.Operation
	var types []history.F
	for _, o := range d.Operations {
		f := history.Qualified(d.Name, o.Name)
		rows, types = append(rows, history.Operation{F: f, Changes: !o.ReadOnly, Final: o.Final}), append(types, f)
	}
	history.Define(d.Name, rows)
	specification.Register(specification.Specification{Workload: d.Name, Summary: d.Summary, Operations: types,
		Model: d.Model, MaxSteps: cmp.Or(d.MaxSteps, defaultMaxSteps)})
	d.Checker = specification.ModelName(d.Name)
	if d.Load == nil {
		original := d
		d.Load = func(o Options) Load { return newRandomLoad(original, o) }
		d.Traits = Traits{Readers: d.final().ReadOnly}
	}
	return d
}
