//go:build linux

package tree

import (
	"io/fs"
	"path/filepath"
	"strings"

	"coup/cluster/stray"
)

// StrayFiles returns the node's open files, its versions of the user's files, and the files in its separate working
// directory. p may be nil.
func (p *Tree) StrayFiles() (files []stray.File) {
	if p == nil {
		return nil
	}
	if !p.Dead() {
		files = stray.Open(Dirs(Below(p.Pid)))
	}
	for _, dir := range p.life.Project.Protected {
		files = append(files, filesBelow(p.life.Project.CopyOf(dir), dir)...)
	}
	if strings.HasSuffix(p.life.Dir, WorkSuffix) {
		files = append(files, filesBelow(p.life.Dir, realPath(p.life.Dir))...)
	}
	return files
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
