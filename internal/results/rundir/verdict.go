package rundir

import (
	"fmt"
	"path/filepath"

	"coup/checker"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
)

// Verdict is the content of verdict.json.
type Verdict struct {
	Schema        int `json:"schema"` // 1
	RecordVersion int `json:"record_version,omitempty"`
	checker.Report
}

// NewVerdict returns a report with the current versions.
func NewVerdict(report checker.Report) Verdict {
	return Verdict{Schema: Schema, RecordVersion: RecordVersion, Report: report}
}

// LoadVerdict reads the verdict.json of the run in dir.
func LoadVerdict(dir string) (checker.Report, error) {
	text, err := plaintext.ReadFile(filepath.Join(dir, FileVerdict))
	if err != nil {
		return checker.Report{}, fmt.Errorf("read the verdict of %s: %w: run `coup check` to create it", dir, err)
	}
	var v Verdict
	if err := migrate.DecodeVerdict(filepath.Join(dir, FileVerdict), text, &v); err != nil {
		return checker.Report{}, err
	}
	return v.Report, nil
}

// An UnwrittenError means that a run was checked, but its report files could not all be written, for example on a full
// disk or in another user's directory. The checker.Report returned with it is complete.
type UnwrittenError struct{ Err error }

func (e *UnwrittenError) Error() string { return "the report could not be written: " + e.Err.Error() }

func (e *UnwrittenError) Unwrap() error { return e.Err }

// WriteVerdict replaces the verdict.json in dir.
func WriteVerdict(dir string, report checker.Report) error {
	return WriteJSON(filepath.Join(dir, FileVerdict), NewVerdict(report.Bounded()))
}
