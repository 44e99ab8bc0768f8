//go:build linux

package tree

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"coup/cluster"
	"coup/cluster/netns/pid1"
)

// CopiesSuffix turns the path of a node's data directory into the path that holds its versions of the project's files.
const CopiesSuffix = ".copies"

var parentSteps = regexp.MustCompile(`(\.\./)+`)

// ProtectProject returns the overlay that gives a node its own version of the user's project, home directory and
// other lasting files, and keeps it in store. writable lists the run's own directories, which may be inside them.
// The overlay also covers the [ServerSockets].
//
// The project consists of this process's working directory and p.Project, with the repositories around them, the
// parents that the node's settings name with "../", and the targets of the symbolic links in them.
func ProtectProject(p cluster.Process, store string, writable ...string) pid1.Overlay {
	o := pid1.Overlay{Store: filepath.Join(realPath(filepath.Dir(store)), filepath.Base(store))}
	var own []string
	for _, dir := range writable {
		if dir = realPath(dir); dir != "" {
			own = append(own, dir)
		}
	}
	o.Sockets = slices.Clone(ServerSockets())
	steps := parentSteps.FindAllString(strings.Join(settingsOf(p), "\n"), -1)
	var paths, linked []string
	for _, dir := range slices.Compact([]string{realPath("."), realPath(p.Project)}) {
		if dir != "/" && dir != "" {
			paths = append(paths, dir)
		}
		repository := repositoryOf(dir)
		around := []string{repository}
		for _, step := range steps {
			around = append(around, filepath.Join(dir, step))
		}
		paths = append(paths, slices.DeleteFunc(around, belongsToMachine)...)
		linked = slices.Concat(linked, linkedFrom(dir), linkedBelow(dir), linkedBelow(repository))
	}
	home := homeDir()
	if home != "" {
		linked = append(linked, linkedFrom(home)...)
	}
	paths = append(paths, slices.DeleteFunc(linked, func(path string) bool {
		return belongsToMachine(path) || isInside(path, own...) || isInside(path, home)
	})...)
	slices.Sort(paths)
	for _, path := range paths {
		if !isInside(path, o.Protected...) {
			o.Protected = append(o.Protected, path)
		}
	}
	for _, temp := range []string{realPath(os.TempDir()), realPath("/var/tmp")} {
		if temp != "" && !isInside(temp, o.Protected...) && !isInside(home, temp) {
			own = append(own, temp) // nodes and clients share files there, as they do in /tmp
		}
	}
	if home != "" && !isInside(home, o.Protected...) {
		// The project keeps its own overlay, which may be possible where one for the home directory is not. Remote file
		// systems stay read-only, because a look at them may block.
		mounts := slices.DeleteFunc(pid1.MountPoints(remoteTypes...), func(path string) bool {
			return path == home || !isInside(path, home) || isInside(path, o.Protected...) || isInside(path, own...) ||
				realPath(path) == ""
		})
		o.Protected = slices.Concat(o.Protected, mounts, []string{home})
	}
	o.Protected = append(o.Protected, slices.DeleteFunc(slices.Clone(machineDirs()), func(dir string) bool {
		return isInside(dir, o.Protected...) || isInside(dir, own...)
	})...)
	for _, dir := range own {
		holdsProject := slices.ContainsFunc(slices.Concat(paths, o.Protected), func(path string) bool {
			return isInside(path, dir)
		})
		if !holdsProject && o.CopyOf(dir) != "" {
			o.Writable = append(o.Writable, dir)
		}
	}
	return o
}

// isInside reports whether a path is one of dirs or is below one. It ignores empty dirs.
func isInside(path string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return dir != "" && strings.HasPrefix(path+"/", dir+"/") })
}

// homeDir returns the user's home directory, or "" if the user has none of their own.
func homeDir() string {
	home, err := os.UserHomeDir()
	if home = realPath(home); err != nil || belongsToMachine(home) {
		return ""
	}
	return home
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
		path == "/run" || path == realPath(os.TempDir())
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

// These limit the search for links in a project, and the mounts that it adds to each start of a node.
const (
	maxSearched = 100_000
	maxLinked   = 200
)

// searched holds a func() []string for each directory, which returns the result of outwardLinks. A search at each start
// would delay restarts.
var searched sync.Map

// linkedBelow returns the files and directories outside root to which the symbolic links at any level in it lead.
func linkedBelow(root string) (paths []string) {
	if belongsToMachine(root) {
		return nil
	}
	links, _ := searched.LoadOrStore(root, sync.OnceValue(func() []string { return outwardLinks(root) }))
	for _, link := range links.(func() []string)() {
		paths = append(paths, realPath(link))
	}
	return paths
}

// outwardLinks returns one link for each target outside root. It searches level by level, and prefers links to
// directories if there are too many.
func outwardLinks(root string) []string {
	var toDirs, toFiles []string
	seen := map[string]bool{}
	for queue, left := []string{"."}, maxSearched; len(queue) > 0 && left > 0; queue = queue[1:] {
		entries, _ := os.ReadDir(filepath.Join(root, queue[0])) // the node cannot list it either
		left -= len(entries)
		for _, entry := range entries {
			name := filepath.Join(queue[0], entry.Name())
			if entry.IsDir() && entry.Name() != ".git" && entry.Name() != sharedName {
				queue = append(queue, name)
			}
			if entry.Type() != os.ModeSymlink {
				continue
			}
			link := filepath.Join(root, name)
			target := realPath(link)
			if _, published := publisherOf(root, name); published || seen[target] || isInside(target, root) {
				continue
			}
			seen[target] = true
			if info, err := os.Stat(target); err == nil && info.IsDir() {
				toDirs = append(toDirs, link)
			} else if err == nil && info.Mode().IsRegular() {
				toFiles = append(toFiles, link)
			}
		}
	}
	links := append(toDirs, toFiles...)
	return links[:min(len(links), maxLinked)]
}
