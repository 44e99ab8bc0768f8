package soak

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"coup/internal/judge"
)

// needsData reports whether the nodes' data may explain something that went wrong. An interruption or a coverage gap
// does not need it.
func (k *soaking) needsData() bool {
	return k.over || len(judge.Lasting(slices.Concat(k.report.Reasons, k.problems))) > 0
}

// removeData removes the copies of the nodes' data that an earlier cluster of the soak has left.
func (k *soaking) removeData() (err error) {
	dirs, _ := fs.Glob(os.DirFS(k.report.Dir), "nodes/*/data") // the pattern is well formed
	for _, dir := range dirs {
		err = errors.Join(err, os.RemoveAll(filepath.Join(k.report.Dir, dir)))
	}
	return err
}
