package replay

import (
	"os"
	"path/filepath"
	"strings"
)

// Locate finds a file that a run recorded by its path, such as its system file, after the checkout has moved or the
// run was downloaded. If nothing is at the recorded path, it looks for the longest end of that path in the working
// directory, and in the directories above the run. It returns path itself if it finds nothing.
func Locate(path, run string) string {
	if isFile(path) {
		return path
	}
	roots := []string{"."}
	for dir := run; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		roots = append(roots, filepath.Dir(dir))
	}
	parts := strings.FieldsFunc(path, func(r rune) bool { return r == '/' || r == '\\' })
	for i := range parts {
		for _, root := range roots {
			if found := filepath.Join(root, filepath.Join(parts[i:]...)); isFile(found) {
				return found
			}
		}
	}
	return path
}

// Project returns the directory in which the run was probably started, given where its system file is now.
func (r *Recording) Project(systemFile string) string {
	now, _ := filepath.Abs(systemFile)
	if dir, is := strings.CutSuffix(now, string(filepath.Separator)+filepath.Clean(r.Options.System)); is {
		return dir
	}
	if dir, _, is := strings.Cut(r.Dir, filepath.FromSlash("/results/runs/")); is {
		return dir
	}
	return filepath.Dir(now)
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
