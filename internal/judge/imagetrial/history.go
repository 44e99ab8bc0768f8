package imagetrial

import (
	"context"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// A DataCheck holds the settings with which the history of a trial is checked. That history has the run's operations
// on some keys up to the crash, and then those of the trial.
type DataCheck struct {
	File        string               `json:"file"` // of the history, in the run's directory
	Model       string               `json:"model"`
	Isolation   string               `json:"isolation,omitempty"`
	Consistency string               `json:"consistency,omitempty"`
	Queue       model.QueueGuarantee `json:"queue,omitzero"`
	LossWindows []record.Span        `json:"loss_windows"`
	Stalls      []record.Span        `json:"stalls,omitempty"`
	Timeline    record.Timeline      `json:"timeline"`
}

// Judge returns the violations in a history, and whether the checkers could decide.
func (c DataCheck) Judge(ctx context.Context, ops []history.Op) (violations []record.Reason, decided bool) {
	report := checker.Judge(ctx, record.Evidence{Ops: ops, Timeline: c.Timeline, Stalls: c.Stalls}, checker.Options{
		Model: c.Model, Isolation: c.Isolation, Consistency: c.Consistency, Queue: c.Queue, LossWindows: c.LossWindows,
		Workers: 1, SkipCrossCheck: true, AllowNoFaults: true, KeyTimeout: 10 * time.Second})
	violations = slices.DeleteFunc(report.Reasons, func(r record.Reason) bool { return r.Verdict != record.Violation })
	return violations, !slices.ContainsFunc(report.Checkers, func(r checker.Result) bool {
		return (r.Name == checker.NameLinearizability || r.Name == checker.NameObjects ||
			r.Name == checker.NameConsistency) && r.Verdict != record.Pass && r.Verdict != record.Violation
	})
}
