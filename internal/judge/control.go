package judge

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/recurrence"
	"coup/internal/results/rundir"
)

// maxControlBytes limits the size of rundir.FileControl, which has a few lines for each failure.
const maxControlBytes = 4 << 20

// readControl returns the result of the run without faults that the failures of the run in dir were
// compared with.
func readControl(dir string, failures []checker.Failure) (control recurrence.Control, err error) {
	path := filepath.Join(dir, rundir.FileControl)
	info, err := os.Stat(path)
	if err != nil {
		return control, err
	}
	if info.Size() > maxControlBytes {
		return control, fmt.Errorf("it exceeds the limit of %d MiB", maxControlBytes>>20)
	}
	err = rundir.ReadBounded(path, "signatures", rundir.MaxSteps, recurrence.ControlFormat(failures).Into(&control))
	return control, err
}

// noteUnusableControl warns if the failures of a report lack the answers of a control that was stored.
func noteUnusableControl(dir string, report *checker.Report) {
	if len(report.DistinctFailures) == 0 || report.Scope == nil {
		return
	}
	if _, err := readControl(dir, report.DistinctFailures); err != nil && !errors.Is(err, fs.ErrNotExist) {
		note := fmt.Sprintf("%s is ignored, so it is unknown whether a failure needs a fault: %v.", rundir.FileControl, err)
		report.Scope.Note(note)
		record.Warn(report.Scope, note)
	}
}
