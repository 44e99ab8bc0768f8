package shard

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"

	"coup/internal/campaign/batch"
	"coup/internal/results/report"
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

// Share returns the shard's cells, which begin at the index from, and records what they are a share of.
func (r *Record) Share(cells []batch.Cell, from int) []batch.Cell {
	digest := sha256.New()
	for _, c := range cells {
		fmt.Fprintf(digest, "%q %q\n", c.Program, c.Command)
	}
	r.Profile = fmt.Sprintf("%.6x", digest.Sum(nil))
	return cells[from : from+r.Seeds]
}
