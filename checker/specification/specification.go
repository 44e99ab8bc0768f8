// Package specification passes the Porcupine models of workloads from package workload, which registers them, to
// package checker, which checks histories against them. Neither of those imports the other.
package specification

import (
	"slices"
	"strings"
	"sync"

	"github.com/anishathalye/porcupine"

	"coup/history"
)

// A Specification is the sequential behavior of one object of a workload.
type Specification struct {
	Workload   string
	Summary    string
	Operations []history.F
	// Model gets a history.Input and a history.Output in each step. It is a user's code, so it may panic or never return.
	Model    porcupine.Model
	MaxSteps int // limit on the calls to Model in one search
}

// prefix keeps the name of a workload's own model apart from the built-in models, whatever the workload's name.
const prefix = "workload:"

// ModelName returns the name by which package checker knows the model of a workload.
func ModelName(workload string) string { return prefix + workload }

// WorkloadOf is the inverse of ModelName. It reports false for the name of any other model.
func WorkloadOf(model string) (string, bool) { return strings.CutPrefix(model, prefix) }

var registry struct {
	sync.Mutex
	all []Specification
}

// Register adds a specification, and replaces an earlier one for the same workload.
func Register(s Specification) {
	registry.Lock()
	defer registry.Unlock()
	others := slices.DeleteFunc(slices.Clone(registry.all), func(o Specification) bool { return o.Workload == s.Workload })
	registry.all = append(others, s)
}

// All returns the specifications in order of registration. The caller must not modify the slice.
func All() []Specification {
	registry.Lock()
	defer registry.Unlock()
	return registry.all
}
