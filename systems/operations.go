package systems

import (
	"cmp"
	"fmt"
	"slices"

	"coup/history"
	"coup/internal/plaintext"
	"coup/workload"
)

// A Declarer is a system whose client declares the operations that it supports. Any other system's client is assumed to
// support read, write and compare-and-set on numbers.
type Declarer interface {
	// DeclaredOperations returns the words that workload.ParseCapabilities interprets. It is called after Check.
	DeclaredOperations() []string
}

// Capabilities returns what the client of s can do with a register. A nil system declares nothing.
func Capabilities(s System) workload.Capabilities {
	d, ok := s.(Declarer)
	if !ok {
		return workload.Capabilities{}
	}
	c, _ := workload.ParseCapabilities(d.DeclaredOperations()) // Check has already rejected an invalid declaration
	return c
}

// CheckDeclared is like [RejectRaftnodeOptions], but for a system whose client has declared its operations. It also
// rejects a declaration that lacks operations that the workload needs.
func CheckDeclared(name string, s Settings, declared []string) error {
	if s.ValueSize > 0 && !slices.Contains(declared, workload.LargeValues) {
		return &OptionError{Option: "value-size", Problem: fmt.Sprintf(
			"the client of %s stores only numbers: omit the flag, or make the client store strings and declare %q",
			name, workload.LargeValues)}
	}
	can, err := workload.ParseCapabilities(declared)
	if !workload.UsesRegisters(s.Workload) {
		err = can.Check(s.Workload)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	s.ValueSize = 0
	return RejectRaftnodeOptions(name, s)
}

// requests lists the words of a declaration that are not operations of a workload.
var requests = []string{workload.LargeValues, "role", "ready", "scan", "list-members", "add-member", "remove-member",
	"replace-voters", "add-learner", "promote-member", "demote-member", "transfer-to-member", "move-member",
	"maintenance", "clean-up", workload.WatchProgress, workload.ManyWatches, workload.AutoCompact}

// DeclarationWarnings returns a sentence for each word in a client's declaration that coup does not know. Such a word
// is not an error, because the client may have been written for a later release.
func DeclarationWarnings(declared []string) (warnings []string) {
	known := slices.Clone(requests)
	for _, o := range history.Operations() {
		known = append(known, fmt.Sprint(o.F))
	}
	for _, word := range declared {
		if !slices.Contains(known, word) {
			warnings = append(warnings, fmt.Sprintf("The client declares %.60q, which is not an operation and was not tested%s",
				word, cmp.Or(plaintext.DidYouMean(word, known), ".")))
		}
	}
	return warnings
}

// Warnings returns a sentence for each part of the Server that is valid but probably a mistake.
func (s *Server) Warnings() []string { return DeclarationWarnings(s.Operations) }

// DeclaredOperations implements Declarer.
func (s *Server) DeclaredOperations() []string { return s.Operations }

// Strings returns the value that a cas expects and the value that a write or cas stores, whether the operation carries
// numbers or strings. A value that the operation does not have is empty.
func Strings(op workload.Op) (expected, written string) {
	switch value := op.Value.(type) {
	case history.Int, history.Text:
		return "", fmt.Sprint(value)
	case history.Pair:
		return fmt.Sprint(value[0]), fmt.Sprint(value[1])
	case history.Change:
		return fmt.Sprint(value.Old), fmt.Sprint(value.New)
	}
	return "", ""
}
