package recurrence

import (
	"cmp"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/judge/crashlog"
	"coup/internal/results/migrate"
)

// A Control is the stored result of a run without faults. A bug that needs no fault shows during whichever fault is
// active, so only a control can tell a cause from a coincidence.
type Control struct {
	Schema     int      `json:"schema"`
	Operations int      `json:"operations"` // how many succeeded
	Signatures []string `json:"signatures"` // of its failures and their variants
	// Answers has one for each failure of the failed run, by its signature and error number.
	Answers map[string]Answer `json:"answers"`
}

// ControlFormat returns the format in which a Control is stored, for a run with some failures.
func ControlFormat(failures []checker.Failure) migrate.Format {
	var controlled []migrate.ControlledFailure
	for _, f := range failures {
		controlled = append(controlled,
			migrate.ControlledFailure{Key: keyOf(f), Signature: f.Signature, ErrorCode: crashlog.ErrorCode(f.Title)})
	}
	return migrate.Control(controlled)
}

// ControlOf returns what the verdict of a run without faults shows. It has no answers yet.
func ControlOf(r checker.Report) Control {
	c := Control{Schema: ControlFormat(nil).Version, Operations: r.Stats.OK, Answers: map[string]Answer{}}
	for _, f := range r.DistinctFailures {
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
	if c.Operations == 0 {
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
