package failure

import (
	"slices"

	"coup/checker"
	"coup/internal/judge/crashlog"
)

// A Control is the result of a run without faults. A bug that needs no fault shows during whichever fault is active, so
// only a control can tell a cause from a coincidence.
type Control struct {
	Schema     int      `json:"schema"`
	Operations int      `json:"operations"` // how many succeeded
	Signatures []string `json:"signatures"` // of its failures and their variants
	// ErrorCodes holds the error numbers of its crashes, by signature.
	ErrorCodes map[string][]string `json:"error_codes,omitempty"`
	// Undecided has the signatures of the failed run that it says nothing about, because it ended before they were due.
	Undecided []string `json:"undecided,omitempty"`
}

const controlSchema = 1

// ControlOf returns what the verdict of a run without faults shows.
func ControlOf(r checker.Report) Control {
	c := Control{Schema: controlSchema, Operations: r.Stats.OK, ErrorCodes: map[string][]string{}}
	for _, f := range r.DistinctFailures {
		if code := crashlog.ErrorCode(f.Title); code != "" && IsCrash(f) {
			c.ErrorCodes[f.Signature] = append(c.ErrorCodes[f.Signature], code)
		}
		for _, v := range append([]checker.Variant{identityOf(f)}, f.Variants...) {
			c.Signatures = append(c.Signatures, v.Signature)
		}
	}
	return c
}

// Apply marks the failures that have a suspect. A control in which nothing worked says nothing about them.
func (c Control) Apply(failures []checker.Failure) {
	for i, f := range failures {
		if c.Schema == controlSchema && c.Operations > 0 && len(f.Suspects) > 0 &&
			!slices.Contains(c.Undecided, f.Signature) {
			failures[i].Controlled, failures[i].NeedsNoFault = true, c.showed(f)
			for j, v := range f.Variants {
				f.Variants[j].NeedsNoFault = slices.Contains(c.Signatures, v.Signature)
			}
		}
	}
}

// showed reports whether the control had a failure with the signature and the error number of f.
func (c Control) showed(f checker.Failure) bool {
	code, codes := crashlog.ErrorCode(f.Title), c.ErrorCodes[f.Signature]
	return slices.Contains(c.Signatures, f.Signature) && (code == "" || codes == nil || slices.Contains(codes, code))
}

// NeedsControl reports whether a failure has a suspect that no other run has tested. A minimization and the trial of a
// first start or an image have controls of their own.
func NeedsControl(f checker.Failure) bool {
	return len(f.Suspects) > 0 && !f.Controlled && !f.Suspects[0].Confirmed && f.Checker != checker.NameCrashPoints
}
