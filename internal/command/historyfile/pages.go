package historyfile

import (
	"os"
	"path/filepath"

	"coup/checker"
)

// WritePages writes the drawings of a report to dir, unless that is empty. It returns the paths of those that it could
// write, and of the pages that the checkers wrote there.
func WritePages(r checker.Report, dir string) (paths []string) {
	for _, key := range r.Linearizability.Suspect {
		if key.Page != "" {
			paths = append(paths, filepath.Join(dir, key.Page))
		}
	}
	for _, reason := range r.Reasons {
		if reason.Page != "" {
			paths = append(paths, filepath.Join(dir, reason.Page))
		}
		if dir == "" || reason.Drawing == "" {
			continue
		}
		path := filepath.Join(dir, reason.Rule+".svg")
		if os.MkdirAll(dir, 0o755) == nil && os.WriteFile(path, []byte(reason.Drawing), 0o644) == nil {
			paths = append(paths, path)
		}
	}
	return paths
}
