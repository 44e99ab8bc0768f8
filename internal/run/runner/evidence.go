package runner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"coup/checker/record"
	"coup/internal/results/rundir"
)

const (
	// maxKeptBytes is the size of the largest data directory that is kept after a failed first start.
	maxKeptBytes = 256 << 20
	// maxKeptCopies is the number of data directories that a run keeps besides the final ones.
	maxKeptCopies = 10
)

// A dataKeeper is a cluster that can preserve the data on which a node failed; see package nodes.
type dataKeeper interface {
	KeepDataBeforeStart(node, to string) error
	KeepData(ctx context.Context, node, to string, limit int64) error
}

// keepStartData preserves the data with which a node began the start that failed, as evidence for a finding. If there
// is no such copy and erasing is true, because the disks are about to be emptied, it preserves the present data.
func (r *running) keepStartData(ctx context.Context, node string, finding record.Reason, erasing bool) {
	keeper, ok := r.cluster.(dataKeeper)
	if !ok || ctx.Err() != nil || len(r.info.KeptData) >= maxKeptCopies ||
		finding.Verdict != record.Violation && finding.Verdict != record.Unavailable {
		return
	}
	name := r.unusedPath(node, "data-before-start")
	err := keeper.KeepDataBeforeStart(node, filepath.Join(r.Run.Dir(), name))
	if errors.Is(err, fs.ErrNotExist) && erasing {
		ctx, cancel := context.WithTimeout(ctx, collectBound)
		defer cancel()
		name = r.unusedPath(node, "data-after-start")
		err = keeper.KeepData(ctx, node, filepath.Join(r.Run.Dir(), name), maxKeptBytes)
	}
	switch {
	case err == nil:
		r.info.KeptData = append(r.info.KeptData, rundir.KeptData{Finding: finding.Text, Path: name, At: finding.At})
	case !errors.Is(err, fs.ErrNotExist):
		_ = os.RemoveAll(filepath.Join(r.Run.Dir(), name))
		r.info.Scope.Note(fmt.Sprintf("The data on which %s failed was not kept: %v.", node, err))
	}
}

// unusedPath returns a path below a node's directory that does not exist yet, relative to the run's directory.
func (r *running) unusedPath(node, name string) string {
	unused := path.Join("nodes", node, name)
	for n := 2; n <= maxKeptCopies; n++ {
		if _, err := os.Lstat(filepath.Join(r.Run.Dir(), unused)); err != nil {
			break
		}
		unused = path.Join("nodes", node, fmt.Sprint(name, "-", n))
	}
	return unused
}
