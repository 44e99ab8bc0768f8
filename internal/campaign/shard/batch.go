package shard

import (
	"path/filepath"

	"coup/internal/campaign/batch"
	"coup/internal/present/report"
)

// Follow makes a batch update the record after each cell.
func (r *Record) Follow(b *batch.Batch) error {
	results, err := filepath.Abs(b.Results)
	r.Batch = report.Within(results, b.Dir)
	b.OnProgress = func(soFar batch.Report) {
		r.Cells = &soFar
		_ = r.Write(results) // an error is reported by the last write
	}
	return err
}

// EarlierAttempt returns the report and directory of the batch that the shard resumes. After an error the shard can
// start over, and should: a job that is retried could otherwise never get past it.
func (r *Record) EarlierAttempt(results string) (before batch.Report, dir string, err error) {
	if dir, err = filepath.Abs(filepath.Join(results, filepath.FromSlash(r.Batch))); err == nil {
		before, err = batch.Load(dir)
	}
	if err != nil {
		r.Resumed = 0
		return batch.Report{}, "", err
	}
	return before, dir, nil
}
