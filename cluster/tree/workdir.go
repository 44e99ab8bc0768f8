//go:build linux

package tree

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"coup/cluster"
)

// WorkSuffix turns the path of a node's data directory into the path of its separate working directory.
const WorkSuffix = ".work"

// WorkDir returns the working directory for a node, which PrepareWorkDir creates.
//
// Each node has its own, so that nodes neither share the files that they create there nor leave them behind. A node
// whose settings do not mention its data directory can only keep its data in the working directory, so that is its data
// directory, where disk faults reach it. A path that begins with ".." would not be valid in either, so a node with such
// a setting keeps the working directory of this process, and WorkDir returns "".
func WorkDir(p cluster.Process, data string) string {
	settings := settingsOf(p)
	mentions := func(text string) bool {
		return slices.ContainsFunc(settings, func(setting string) bool { return strings.Contains(setting, text) })
	}
	switch {
	case mentions("../"):
		return ""
	case mentions(data):
		return data + WorkSuffix
	}
	return data
}

// settingsOf returns the arguments, the environment and the contents of the files of a process.
func settingsOf(p cluster.Process) []string {
	settings := slices.Concat(p.Arguments, p.Environment)
	for _, content := range p.Files {
		settings = append(settings, string(content))
	}
	return settings
}

// maxMirrored limits the total number of entries in the subdirectories that PrepareWorkDir recreates.
const maxMirrored = 1000

// PrepareWorkDir makes relative paths valid in dir, a result of WorkDir. It recreates the subdirectories of this
// process's working directory there, so that new files in them belong to the node, and adds a symbolic link for every
// other entry. It proceeds level by level, and also links each subdirectory that would exceed maxMirrored. In the
// node, the links lead to its own version of the project; see ProtectProject.
//
// first means that the node has never started. Otherwise, dir is filled only if it has been wiped.
func PrepareWorkDir(dir string, first bool) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if _, empty := listAtMost(dir, 0); !first && !empty {
		return nil
	}
	own, err := os.Getwd()
	if err != nil {
		return nil // the directory was removed, so no relative path is valid
	}
	var queue []string
	entries, _ := os.ReadDir(own) // if the directory cannot be listed, the node gets no links
	for _, entry := range entries {
		queue = append(queue, entry.Name())
	}
	for left := maxMirrored; len(queue) > 0; queue = queue[1:] {
		from, to := filepath.Join(own, queue[0]), filepath.Join(dir, queue[0])
		if _, published := publisherOf(own, queue[0]); published || queue[0] == sharedName { // another node's file
			exclusively(own, func() { removeAbandoned(own, queue[0]) })
			continue
		}
		var names []string
		info, err := os.Lstat(from)
		if errors.Is(err, fs.ErrNotExist) { // a link that another run has just withdrawn
			continue
		}
		mirrored := err == nil && info.IsDir()
		if mirrored {
			names, mirrored = listAtMost(from, left)
		}
		if mirrored {
			err = mkdirLike(to, info)
		} else {
			err = os.Symlink(from, to)
		}
		if errors.Is(err, fs.ErrExist) { // the node's own data takes precedence
			continue
		} else if err != nil {
			return err
		}
		left -= len(names)
		for _, name := range names {
			queue = append(queue, filepath.Join(queue[0], name))
		}
	}
	return nil
}

// listAtMost returns the sorted names in a directory. ok is false if there are more than limit, or if it is unreadable.
func listAtMost(dir string, limit int) (names []string, ok bool) {
	file, err := os.Open(dir)
	if err != nil {
		return nil, false
	}
	defer file.Close()
	if names, err = file.Readdirnames(limit + 1); err != nil && err != io.EOF || len(names) > limit {
		return nil, false
	}
	slices.Sort(names)
	return names, true
}

// mkdirLike creates a directory with the permissions of another and, if possible, its owner. The owner always gets full
// access, so that the directory can be filled and removed.
func mkdirLike(path string, like fs.FileInfo) error {
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	if stat, ok := like.Sys().(*syscall.Stat_t); ok {
		_ = os.Chown(path, int(stat.Uid), int(stat.Gid)) // only root may, and only its nodes can change their user
	}
	return os.Chmod(path, like.Mode().Perm()|0o700)
}
