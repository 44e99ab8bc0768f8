package batch

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"coup/cluster/crashpoint"
)

// dirCrashPoints is the subdirectory of a results directory in which runs keep their crash point coverage.
const dirCrashPoints = "crash-points"

// CrashPoints counts the classes of crash points of a system's latest build.
type CrashPoints struct {
	System string `json:"system"`
	Seen   int    `json:"seen"`
	Hit    int    `json:"hit"`
	Error  string `json:"error,omitempty"` // why the coverage could not be read
}

// shareCrashPoints makes a cell, whose results directory is dir, continue the crash point search of the other cells and
// of earlier batches. On a file system without symbolic links, the cell starts its own search.
func (b Batch) shareCrashPoints(dir string) {
	if b.Results == "" {
		return
	}
	shared, err := filepath.Abs(filepath.Join(b.Results, dirCrashPoints))
	if err != nil || os.MkdirAll(shared, 0o755) != nil || os.MkdirAll(dir, 0o755) != nil {
		return
	}
	// The link is relative, so that the results can be moved. Either path may itself lead through links.
	from, _ := filepath.EvalSymlinks(dir)
	to, _ := filepath.EvalSymlinks(shared)
	if target, err := filepath.Rel(from, to); err == nil {
		_ = os.Symlink(target, filepath.Join(dir, dirCrashPoints)) // a resumed soak has it already
	}
}

// ReadCrashPoints returns the combined coverage in results directories.
func ReadCrashPoints(results ...string) (all []CrashPoints) {
	files := map[string][]string{}
	for _, dir := range results {
		dir = filepath.Join(dir, dirCrashPoints)
		names, _ := fs.Glob(os.DirFS(dir), "*.json") // the pattern is well formed
		for _, name := range names {
			system := strings.TrimSuffix(name, ".json")
			files[system] = append(files[system], filepath.Join(dir, name))
		}
	}
	for _, system := range slices.Sorted(maps.Keys(files)) {
		s, err := crashpoint.Summarize(files[system]...)
		c := CrashPoints{System: system, Seen: len(s.Seen), Hit: len(s.Seen) - len(s.NeverHit)}
		if err != nil {
			c.Error = err.Error()
		}
		all = append(all, c)
	}
	return all
}

func crashPointRows(all []CrashPoints) [][]string {
	rows := [][]string{{"system", "classes seen", "hit"}}
	for _, c := range all {
		row := []string{c.System, strconv.Itoa(c.Seen), strconv.Itoa(c.Hit)}
		if c.Error != "" {
			row = []string{c.System, "unknown: " + c.Error, ""}
		}
		rows = append(rows, row)
	}
	return rows
}
