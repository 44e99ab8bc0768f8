package batch

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"coup/checker/record"
)

func (r Result) passed() bool { return r.Verdict == record.Pass }

// resultsIn returns the cell's results directory, given that of its batch.
func (r Result) resultsIn(batch string) string {
	return filepath.Join(batch, filepath.FromSlash(r.Dir))
}

// bound removes cells' records until the rest fit into Profile.Disk, and those of unexpected failures last. All results
// stay in the report.
func (b Batch) bound(r Report) {
	b.shrinkToLimit(r, Result.passed, Result.AsExpected, func(Result) bool { return true })
}

// shrinkToLimit first reduces passes to their reports. It then removes the cells that each of expendable selects, in
// turn, and the largest first.
func (b Batch) shrinkToLimit(r Report, expendable ...func(Result) bool) {
	sizes := map[*Result]int64{}
	var cells []*Result
	var sum int64
	measure := func(c *Result) {
		sum -= sizes[c]
		sizes[c] = sizeOf(c.resultsIn(b.Dir))
		sum += sizes[c]
	}
	for i := range r.Cells {
		if c := &r.Cells[i]; c.Dir != "" {
			cells = append(cells, c)
			measure(c)
		}
	}
	slices.SortStableFunc(cells, func(c, d *Result) int { return cmp.Compare(sizes[d], sizes[c]) })
	for _, c := range cells {
		if sum > b.Disk && c.passed() {
			keepOnlyPages(c.resultsIn(b.Dir))
			c.Run = ""
			measure(c)
		}
	}
	for _, selects := range expendable {
		for _, c := range cells {
			if sum > b.Disk && sizes[c] > 0 && selects(*c) && os.RemoveAll(c.resultsIn(b.Dir)) == nil {
				measure(c)
				c.Dir = ""
			}
		}
	}
}

// keepOnlyPages removes the files below dir that are not pages for people, as far as it can.
func keepOnlyPages(dir string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && !slices.Contains([]string{".html", ".svg", ".md"}, filepath.Ext(path)) {
			_ = os.Remove(path)
		}
		return nil
	})
}

const (
	// supersededPage takes the place of a removed report, to which the page of its batch still links.
	supersededPage = "<!doctype html><title>Removed</title><p>This cell passed. Only the report of its latest pass is kept.\n"
	// recentBatches is how many batches are searched for earlier passes.
	recentBatches = 50
)

// removeEarlierPasses removes from earlier batches the passes of the cells that have now passed again. A soak is too
// costly to repeat, so it stays.
func (b Batch) removeEarlierPasses(r Report) {
	if b.Results == "" {
		return
	}
	dirs, _ := fs.Glob(os.DirFS(b.Results), "runs/batch/*") // sorted by time
	for _, name := range dirs[max(0, len(dirs)-recentBatches):] {
		dir := filepath.Join(b.Results, name)
		earlier, err := Load(dir)
		if err != nil || !earlier.Began.Before(r.Began) {
			continue
		}
		for _, old := range earlier.Cells {
			supersedes := func(c Result) bool { return c.passed() && c.Dir != "" && c.same(old.Cell) && c.Command[0] != "soak" }
			if old.passed() && slices.ContainsFunc(r.Cells, supersedes) {
				old.supersede(dir)
			}
		}
	}
}

// supersede replaces the records of a cell with a note. It touches nothing outside the directory of its batch.
func (r Result) supersede(batch string) {
	root, err := os.OpenRoot(batch)
	if err != nil {
		return
	}
	defer root.Close()
	page := filepath.FromSlash(r.page(batch))
	dir := filepath.Clean(filepath.FromSlash(r.Dir))
	if filepath.Dir(dir) == "cells" && root.RemoveAll(dir) == nil && root.MkdirAll(filepath.Dir(page), 0o755) == nil {
		_ = root.WriteFile(page, []byte(supersededPage), 0o644) // otherwise the link is dead
	}
}

func sizeOf(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // unreadable files count as 0
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}
