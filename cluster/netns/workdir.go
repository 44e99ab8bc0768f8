//go:build linux

package netns

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/cluster"
)

// workDir creates the working directory of a node that is about to start for the first time, and returns its path.
//
// Each node has its own, so that nodes neither share the files that they create there nor leave them behind. A node
// whose settings do not mention its data directory can only keep its data in the working directory, so that is its data
// directory, where disk faults reach it. Symbolic links to the entries of coup's working directory keep relative paths
// valid. They cannot do that for a path that begins with "..", so such a node keeps coup's, and workDir returns "".
func workDir(p cluster.Process, data string) (string, error) {
	settings := slices.Concat(p.Arguments, p.Environment)
	for _, content := range p.Files {
		settings = append(settings, string(content))
	}
	mentions := func(text string) bool {
		return slices.ContainsFunc(settings, func(setting string) bool { return strings.Contains(setting, text) })
	}
	own, err := os.Getwd()
	if err != nil || mentions("../") {
		return "", nil
	}
	dir := data
	if mentions(data) {
		dir += ".work"
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	entries, _ := os.ReadDir(own) // if the directory cannot be listed, the node gets no links
	for _, entry := range entries {
		if err := os.Symlink(filepath.Join(own, entry.Name()), filepath.Join(dir, entry.Name())); err != nil {
			return "", err
		}
	}
	return dir, nil
}
