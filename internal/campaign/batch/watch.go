package batch

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/process"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
)

// watchInterval is how often a batch looks for failures in the cell that is running.
const watchInterval = 3 * time.Second

// A watcher records the unlisted failures of a cell while it runs. A cell can continue for hours after a failure, and
// if the job is killed meanwhile, the next one has only the record.
type watcher struct {
	batch Batch
	cell  Cell
	round time.Time
	dir   string // the cell's results directory

	seen  []string // the directories of the runs whose failures have been considered
	added []string // the IDs of the entries that it has created
}

func (b Batch) newWatcher(r Result, round time.Time) *watcher {
	return &watcher{batch: b, cell: r.Cell, round: round, dir: filepath.Join(b.Dir, filepath.FromSlash(r.Dir))}
}

// during watches the cell until run returns.
func (w *watcher) during(ctx context.Context, run func()) {
	ctx, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for w.batch.Results != "" && w.cell.Expect == "" && process.Sleep(ctx, watchInterval) == nil {
			w.poll()
		}
	}()
	run()
	stop()
	<-done
}

// poll records the unlisted failures of the runs that have ended since its last call.
func (w *watcher) poll() {
	for _, dir := range runsIn(w.dir) {
		if slices.Contains(w.seen, dir) || rundir.UnderWay(dir) {
			continue
		}
		verdict, _ := rundir.LoadVerdict(dir) // it may not have been checked yet
		if verdict.Verdict != record.Pass && len(verdict.DistinctFailures) == 0 {
			continue
		}
		w.seen = append(w.seen, dir)
		if unlisted := slices.DeleteFunc(verdict.DistinctFailures, w.cell.lists); len(unlisted) > 0 {
			test := w.batch.newTest(w.cell, w.round)
			test.AddRun(dir, checker.Report{DistinctFailures: unlisted})
			// The update after the cell reports errors.
			_ = failurerecord.Update(w.batch.Results, func(r *failurerecord.Record) {
				w.added = append(w.added, r.Anticipate(test)...)
			})
		}
	}
}
