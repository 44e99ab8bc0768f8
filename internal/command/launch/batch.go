package launch

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"coup/internal/campaign/batch"
	"coup/internal/campaign/shard"
	"coup/internal/command/testbed"
	"coup/internal/results/rundir"
	"coup/internal/results/web"
)

// A Batch is a batch, or one shard of it.
type Batch struct {
	batch.Batch
	Shard *shard.Record // nil unless it is a shard
}

// Begin creates the batch's directory. If it has one already, it resumes from the report before.
func (b *Batch) Begin(ctx context.Context, on *testbed.Testbed, before batch.Report) (err error) {
	if b.Dir != "" {
		b.Resume(before)
		for _, e := range on.Environments() {
			_ = e.RemoveLeftovers(ctx) // the batch may not use this environment
		}
	} else if b.Dir, err = rundir.CreateSeries(filepath.Join(b.Results, "runs"), "batch", time.Now()); err != nil {
		return err
	}
	if b.Shard != nil {
		return b.Shard.Follow(&b.Batch)
	}
	return nil
}

// Conclude runs the batch, and writes its report and records.
func (b *Batch) Conclude(stopCtx, killCtx context.Context) (result batch.Report, unwritten error) {
	result = b.Run(stopCtx, killCtx)
	unwritten = result.Write(b.Dir)
	_ = web.WriteIndex(b.Results) // the report of the batch already covers write errors
	if b.Shard != nil {
		b.Shard.Cells, b.Shard.Ended = &result, result.Complete()
		unwritten = errors.Join(unwritten, b.Shard.Write(b.Results))
	}
	return result, unwritten
}
