package rundir

import (
	"fmt"
	"path/filepath"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/imagetrial"
	"coup/nemesis"
)

// An ImageFailure is a failure that a run found with crash images. Its cluster had a history of its own, so it cannot
// be derived from the run's history. Events describe the simulated crash like an injected fault.
type ImageFailure struct {
	checker.Failure
	Events []nemesis.Event `json:"events"`
	// Trials holds the facts of the trials that showed it. Without them, it is not checked again.
	Trials []imagetrial.Record `json:"trials,omitempty"`
}

// Reason returns the finding that stands for the failure.
func (f ImageFailure) Reason() record.Reason {
	return record.Reason{Verdict: f.Verdict, Checker: checker.NameCrashPoints, Text: f.Proof[0], Details: f.Proof[1:],
		At: f.At}
}

// HasReason reports whether r is the finding that stands for the failure.
func (f ImageFailure) HasReason(r record.Reason) bool {
	return r.Checker == checker.NameCrashPoints && r.Verdict == f.Verdict && r.At == f.At
}

// ImageFailureOf returns the record of a failure, if the run found it with crash images.
func (i Info) ImageFailureOf(f checker.Failure) (ImageFailure, bool) {
	for _, image := range i.ImageFailures {
		if len(f.Suspects) > 0 && len(image.Events) > 0 && f.Suspects[0].ID == image.Events[0].ID {
			return image, true
		}
	}
	return ImageFailure{}, false
}

func (r *Record) readImageHistories() {
	r.ImageHistories = map[string][]history.Op{}
	for _, image := range r.Info.ImageFailures {
		for _, trial := range image.Trials {
			if trial.Data == nil {
				continue
			}
			recorded, err := history.ReadOps(filepath.Join(r.Dir, filepath.Base(trial.Data.File)))
			if recorded.Torn || err != nil {
				r.Damage = append(r.Damage, fmt.Sprintf("%s is missing or damaged.", trial.Data.File))
			} else {
				r.ImageHistories[trial.Data.File] = recorded.Ops
			}
		}
	}
}
