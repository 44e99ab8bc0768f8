package history

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Qualified returns the type of an operation that a workload defines for itself, such as "reservations/reserve". The
// prefix keeps it apart from the built-in operations and from those of other workloads, whatever its name.
func Qualified(workload, operation string) F { return F(workload + "/" + operation) }

// Workload returns the workload that defines a [Qualified] operation, or "" for a built-in one.
func (f F) Workload() string {
	workload, operation, _ := strings.Cut(string(f), "/")
	if operation == "" {
		return ""
	}
	return workload
}

// String returns the operation's name without its workload. Use string(f) for the form that files store.
func (f F) String() string {
	if workload := f.Workload(); workload != "" {
		return string(f[len(workload)+1:])
	}
	return string(f)
}

// An Input is the request of a [Qualified] operation. A workload's Porcupine model gets it as the input of each step.
type Input struct {
	Operation string // without the workload, such as "reserve"
	Key       string
	Argument  Value
	Process   int
}

// An Output is the response to an [Input]. A workload's Porcupine model gets it as the output of each step.
type Output struct {
	Value Value // the result; nil if there is none
	// Unknown is true if the client got no response. The model must then accept the step and apply its effect. The checker
	// itself considers that the operation may never have taken effect.
	Unknown bool
}

// defined holds the Qualified operations. Readers take no lock, so writers replace the slice.
var defined struct {
	sync.Mutex
	table atomic.Pointer[[]Operation]
}

func definedOperations() []Operation {
	if table := defined.table.Load(); table != nil {
		return *table
	}
	return nil
}

// Define sets the [Qualified] operations of a workload, replacing any earlier ones. Only their fields F, Changes and
// Final are used: each accepts any argument other than that of a cas, and has a result. Package workload calls Define
// for each workload that is registered with it.
func Define(workload string, operations []Operation) {
	defined.Lock()
	defer defined.Unlock()
	table := slices.DeleteFunc(slices.Clone(definedOperations()),
		func(o Operation) bool { return o.F.Workload() == workload })
	for _, o := range operations {
		table = append(table, qualifiedOperation(o.F, o.Changes, o.Final))
	}
	defined.table.Store(&table)
}

func qualifiedOperation(f F, changes, final bool) Operation {
	return Operation{F: f, takes: nothing | scalar | list, Answers: true, Changes: changes, Final: final}
}

// qualifiedRow returns the table entry for a Qualified operation. One that this program does not define can still be
// read and displayed, though not checked. It is assumed to modify its object.
func (f F) qualifiedRow() *Operation {
	table := definedOperations()
	for i := range table {
		if table[i].F == f {
			return &table[i]
		}
	}
	o := qualifiedOperation(f, true, false)
	return &o
}
