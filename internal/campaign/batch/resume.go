package batch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/internal/campaign/soak"
	"coup/internal/plaintext"
	"coup/internal/process"
	"coup/internal/results/archive"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
	"coup/internal/spec"
)

// Load returns the report of the batch in dir.
func Load(dir string) (r Report, err error) {
	text, err := plaintext.ReadFile(filepath.Join(dir, FileReport))
	if err == nil {
		err = plaintext.RewordJSON(json.Unmarshal(text, migrate.Batch.Into(&r)))
	}
	return r, err
}

// Find returns the directory of a batch. name is a path, a name from "coup runs", or "latest".
func Find(results, name string) (string, error) {
	if name == "latest" {
		reports, _ := filepath.Glob(filepath.Join(results, "runs", "batch", "*", FileReport)) // sorted by time
		if len(reports) == 0 {
			return "", fmt.Errorf("there is no batch in %s", results)
		}
		name = filepath.Dir(reports[len(reports)-1])
	} else if found, err := archive.Find(results, name); err == nil && !filepath.IsAbs(name) {
		name = found.Dir
	}
	return filepath.Abs(name)
}

// Complete reports whether every cell has run to its end.
func (r Report) Complete() bool { return len(r.Undone) == 0 && r.Begun == nil }

// Interrupted returns the report of the unfinished batch in dir, or an error if the batch is complete.
func Interrupted(dir string) (r Report, err error) {
	if r, err = Load(dir); err == nil && r.Complete() {
		err = errors.New("all of its cells are done")
	}
	return r, err
}

// Resume continues an interrupted batch from its report, and skips the cells that are complete.
func (b *Batch) Resume(before Report) {
	// An interrupted cell has left the last result, and a killed one none. Either gets its whole time again.
	if begun, last := before.Begun, len(before.Cells)-1; begun != nil && begun.Verdict != "" && last >= 0 &&
		begun.same(before.Cells[last].Cell) {
		before.Cells, before.Took = before.Cells[:last], max(0, before.Took-begun.Took)
	}
	for _, done := range before.Cells { // each result removes one cell, even if several are identical
		if i := slices.IndexFunc(b.Cells, done.same); i >= 0 {
			b.Cells = slices.Delete(slices.Clone(b.Cells), i, i+1)
		}
	}
	b.Before, b.Before.Undone = before, nil
}

// takeUp returns the arguments that resume a cell that was running when the batch was killed, or nil if it must start
// over. Only a soak can be resumed, but any cell keeps an unlisted failure that it had found. If the orphaned command
// is still shutting down, takeUp waits for it first.
func takeUp(ctx context.Context, c Cell, directory string) []string {
	dir, err := rundir.Latest(filepath.Join(directory, "runs"))
	if err != nil {
		return nil
	}
	for deadline := time.Now().Add(longestEnd); rundir.UnderWay(dir) && time.Now().Before(deadline); {
		if process.Sleep(ctx, 100*time.Millisecond) != nil {
			break
		}
	}
	switch {
	case c.Command[0] != "soak" || !soak.Exists(dir):
		if failed := c.failedRun(directory); failed != "" {
			return []string{"check", failed}
		}
		_ = os.RemoveAll(directory) // its partial records are of no use
		return nil
	case soak.Resumable(dir) != nil: // it finished, but its result was not collected
		return []string{"check", dir}
	}
	return spec.New("soak").With("resume", dir).Args()
}

// failedRun returns a run in the cell's results directory that has an unlisted failure, or "".
func (c Cell) failedRun(results string) string {
	for _, dir := range runsIn(results) {
		verdict, _ := rundir.LoadVerdict(dir) // a run that was killed has none
		for _, f := range verdict.DistinctFailures {
			if !c.lists(f) && c.Expect == "" {
				return dir
			}
		}
	}
	return ""
}

// runsIn returns the directories of the runs in a cell's results directory, including those of a sweep.
func runsIn(results string) (dirs []string) {
	files, _ := fs.Glob(os.DirFS(results), "runs/*/*/"+rundir.FileInfo) // the pattern is well formed
	seeds, _ := fs.Glob(os.DirFS(results), "runs/sweep/*/*/runs/*/*/"+rundir.FileInfo)
	for _, file := range append(files, seeds...) {
		dirs = append(dirs, filepath.Join(results, filepath.Dir(file)))
	}
	return dirs
}

// longestEnd is how long an interrupted command may take to heal the cluster and check its records.
const longestEnd = 5 * time.Minute
