package recurrence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/judge/crashlog"
	"coup/internal/judge/failure"
)

// A Control is the stored result of a run without faults. A bug that needs no fault shows during whichever fault is
// active, so only a control can tell a cause from a coincidence.
type Control struct {
	Schema     int      `json:"schema"`
	Operations int      `json:"operations"` // how many succeeded
	Signatures []string `json:"signatures"` // of its failures and their variants
	// ErrorCodes holds the error numbers of its crashes, by signature.
	ErrorCodes map[string][]string `json:"error_codes,omitempty"`
	// Answers has one for each failure of the failed run, by its signature and error number.
	Answers map[string]Answer `json:"answers"`
	// Undecided is only in version 1. It has the signatures that were due after the control had ended.
	Undecided []string `json:"undecided,omitempty"`
}

// controlSchema is the version of a Control. Version 1 had no answers.
const controlSchema = 2

// Validate returns an error if a stored control has a schema that this release cannot read.
func (c Control) Validate() error {
	if c.Schema < 1 || c.Schema > controlSchema {
		return fmt.Errorf("its schema is %d, and this release reads 1 to %d", c.Schema, controlSchema)
	}
	return nil
}

// ControlOf returns what the verdict of a run without faults shows. It has no answers yet.
func ControlOf(r checker.Report) Control {
	c := Control{Schema: controlSchema, Operations: r.Stats.OK, ErrorCodes: map[string][]string{},
		Answers: map[string]Answer{}}
	for _, f := range r.DistinctFailures {
		if code := crashlog.ErrorCode(f.Title); code != "" && failure.IsCrash(f) {
			c.ErrorCodes[f.Signature] = append(c.ErrorCodes[f.Signature], code)
		}
		c.Signatures = append(c.Signatures, f.Signature)
		for _, v := range f.Variants {
			c.Signatures = append(c.Signatures, v.Signature)
		}
	}
	return c
}

func keyOf(f checker.Failure) string {
	return strings.TrimSpace(f.Signature + " " + crashlog.ErrorCode(f.Title))
}

// Add stores the answer for a failure. Failures that are alike stay undecided if one of them is.
func (c Control) Add(f checker.Failure, answer Answer) {
	if c.Answers[keyOf(f)] != Undecided {
		c.Answers[keyOf(f)] = answer
	}
}

// Apply marks the failures that have a suspect and an answer. A control in which nothing worked says nothing.
func (c Control) Apply(failures []checker.Failure) {
	if c.Schema == 1 {
		c = c.migrated(failures)
	}
	if c.Schema != controlSchema || c.Operations == 0 {
		return
	}
	for i, f := range failures {
		answer := cmp.Or(c.Answers[keyOf(f)], Undecided)
		if answer == Undecided || len(f.Suspects) == 0 {
			continue
		}
		failures[i].Controlled = true
		failures[i].NeedsNoFault = answer == Reproduced
		for j, v := range f.Variants {
			f.Variants[j].NeedsNoFault = slices.Contains(c.Signatures, v.Signature)
		}
	}
}

// migrated returns a control of version 1 with the answers that it implies for some failures.
func (c Control) migrated(failures []checker.Failure) Control {
	c.Schema = controlSchema
	c.Answers = map[string]Answer{}
	for _, f := range failures {
		code, codes := crashlog.ErrorCode(f.Title), c.ErrorCodes[f.Signature]
		switch {
		case slices.Contains(c.Undecided, f.Signature):
			c.Add(f, Undecided)
		case !slices.Contains(c.Signatures, f.Signature):
			c.Add(f, Absent)
		case code != "" && codes != nil && !slices.Contains(codes, code):
			c.Add(f, Other)
		default:
			c.Add(f, Reproduced)
		}
	}
	return c
}
