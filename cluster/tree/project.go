//go:build linux

package tree

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/cluster"
	"coup/cluster/netns/pid1"
)

// CopiesSuffix turns the path of a node's data directory into the path that holds its versions of the project's files.
const CopiesSuffix = ".copies"

var parentSteps = regexp.MustCompile(`(\.\./)+`)

// ProtectProject returns the overlay that gives a node its own version of the user's project, and keeps it in store.
// writable lists the run's own directories, which may be inside the project.
//
// The project consists of this process's working directory and p.Project, with the repositories around them, the
// parents that the node's settings name with "../", and the targets of the symbolic links that they list.
func ProtectProject(p cluster.Process, store string, writable ...string) pid1.Overlay {
	o := pid1.Overlay{Store: filepath.Join(realPath(filepath.Dir(store)), filepath.Base(store))}
	steps := parentSteps.FindAllString(strings.Join(settingsOf(p), "\n"), -1)
	var paths []string
	for _, dir := range slices.Compact([]string{realPath("."), realPath(p.Project)}) {
		if dir != "/" && dir != "" {
			paths = append(paths, dir)
		}
		around := append(linkedFrom(dir), repositoryOf(dir))
		for _, step := range steps {
			around = append(around, filepath.Join(dir, step))
		}
		paths = append(paths, slices.DeleteFunc(around, belongsToMachine)...)
	}
	slices.Sort(paths)
	for _, path := range paths {
		if o.CopyOf(path) == "" {
			o.Protected = append(o.Protected, path)
		}
	}
	for _, dir := range writable {
		dir = realPath(dir)
		holdsProject := slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path+"/", dir+"/") })
		if !holdsProject && o.CopyOf(dir) != "" {
			o.Writable = append(o.Writable, dir)
		}
	}
	return o
}

// realPath returns an absolute path without symbolic links, or "" if there is no such file.
func realPath(path string) string {
	path, _ = filepath.Abs(path)
	path, _ = filepath.EvalSymlinks(path)
	return path
}

// belongsToMachine reports whether a path is no part of any project, even if a project refers to it.
func belongsToMachine(path string) bool {
	top, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return !filepath.IsAbs(path) || slices.Contains([]string{"", "dev", "proc", "sys"}, top) || path == "/tmp" ||
		path == realPath(os.TempDir())
}

// repositoryOf returns the root of the checkout or, failing that, of the Go module that holds dir. It may be "".
func repositoryOf(dir string) string {
	for _, mark := range []string{".git", ".hg", ".jj", "go.mod"} {
		for root := dir; len(root) > 1; root = filepath.Dir(root) {
			if _, err := os.Lstat(filepath.Join(root, mark)); err == nil {
				return root
			}
		}
	}
	return ""
}

// linkedFrom returns the files and directories to which the user's symbolic links in dir lead. For the root directory,
// which cannot be covered as a whole, it returns the regular files instead.
func linkedFrom(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if dir == "/" && !entry.Type().IsRegular() || dir != "/" && entry.Type() != os.ModeSymlink {
			continue
		}
		if _, published := publisherOf(dir, entry.Name()); published {
			continue
		}
		path := realPath(filepath.Join(dir, entry.Name()))
		if info, err := os.Stat(path); err == nil && (info.IsDir() || info.Mode().IsRegular()) {
			paths = append(paths, path)
		}
	}
	return paths
}
