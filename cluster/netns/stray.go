//go:build linux

package netns

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/cluster/nodes"
	"coup/cluster/stray"
	"coup/cluster/tree"
)

// StrayFiles implements stray.Cluster. It searches the node's open files, its versions of the project's files, and its
// separate working directory.
func (c *local) StrayFiles(_ context.Context, id string, since time.Time) ([]string, error) {
	var files []stray.File
	err := c.On(id, "search the files of", func(n *nodes.Node[*node]) error {
		if n.Host.Tree != nil && !n.Host.Dead() {
			files = stray.Open(tree.Dirs(tree.Below(n.Host.Pid)))
		}
		if project := n.Host.project.Load(); project != nil {
			for _, dir := range project.Protected {
				files = append(files, filesBelow(project.CopyOf(dir), dir)...)
			}
		}
		if strings.HasSuffix(n.Host.work, tree.WorkSuffix) {
			files = append(files, filesBelow(n.Host.work, resolve(n.Host.work))...)
		}
		return nil
	})
	files = slices.DeleteFunc(files, func(f stray.File) bool {
		return slices.ContainsFunc(c.unwatched, func(dir string) bool { return within(f.Path, dir) })
	})
	return stray.Changed(files, since), err
}

// filesBelow returns the regular files below a directory that a node sees at another path.
func filesBelow(dir, seen string) (files []stray.File) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error { // files come and go
		if err == nil && entry.Type().IsRegular() {
			files = append(files, stray.File{Path: seen + strings.TrimPrefix(path, dir), Local: path})
		}
		return nil
	})
	return files
}
