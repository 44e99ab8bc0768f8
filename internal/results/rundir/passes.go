package rundir

import (
	"slices"

	"coup/checker"
)

// A Pass is an earlier test with the same settings that a commit of the system has passed.
type Pass struct {
	Commit   string   `json:"commit"`
	Injected []string `json:"injected_faults,omitempty"`
	// Unfixed lists the signatures of the failures that had already shown, and are not fixed. It missed them by luck.
	Unfixed []string `json:"unfixed,omitempty"`
}

// CouldShow reports whether the pass is evidence that its commit lacked the bug behind a failure.
func (p Pass) CouldShow(f checker.Failure) bool {
	if slices.Contains(p.Unfixed, f.Signature) {
		return false
	}
	if len(f.Suspects) == 0 || f.NeedsNoFault {
		return true
	}
	suspect := f.Suspects[0]
	return slices.Contains(p.Injected, suspect.Fault) || slices.Contains(p.Injected, suspect.Within)
}
