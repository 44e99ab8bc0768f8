// Package stray finds the files outside coup's file system in which a node may keep its data. A power loss does not
// reach them.
package stray

import (
	"bytes"
	"context"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"coup/cluster/nodelog"
)

// A Cluster is a cluster that can search for the stray files of its nodes.
type Cluster interface {
	// StrayFiles returns those that a node has changed since a time.
	StrayFiles(ctx context.Context, node string, since time.Time) ([]Change, error)
}

// A File is a file that a node may have written.
type File struct {
	Path  string // in the node's view
	Local string // in the view of this process
}

var (
	// incidental matches the paths at which no program keeps its data.
	incidental = regexp.MustCompile(`^/(proc|sys|etc|run|var/run|var/lock|var/log|var/cache)/|` +
		`/(__pycache__|hsperfdata_[^/]*|\.cache|\.npm)(/|$)|\.(pid|lock)$`)
	// logName matches the names of logs, and those of many data files too.
	logName = regexp.MustCompile(`(?i)log[^/]*$|/logs?/[^/]+$|(out|err)$`)
)

// Incidental reports whether a path serves another purpose than a program's data.
func Incidental(path string) bool { return incidental.MatchString(path) }

// A Change describes a file that a node has changed.
type Change struct {
	Path     string    // in the node's view
	Log      bool      // it is named like a log, and begins with messages for people
	Head     []byte    // its first bytes
	Accessed time.Time // see accessTime
}

// ReadBack reports whether a node may have read a file after a time, given an earlier Change for the same path. A
// program that reads what it wrote before a restart keeps its state there, whatever the file looks like.
//
// A file that was replaced, or whose file system has no access times, counts as read unless it looks like a log.
func (c Change) ReadBack(earlier Change, since time.Time) bool {
	if c.Log {
		return c.Accessed.After(since) && bytes.HasPrefix(c.Head, earlier.Head)
	}
	return c.Accessed.IsZero() || c.Accessed.After(since)
}

// Changed returns the files that were modified after a time, and may hold data.
func Changed(files []File, since time.Time) (changes []Change) {
	for _, f := range files {
		if Incidental(f.Path) && !strings.HasPrefix(f.Path, logs) {
			continue
		}
		info, err := os.Stat(f.Local)
		if err != nil || !info.Mode().IsRegular() || info.Size() == 0 || !info.ModTime().After(since) {
			continue
		}
		c := Change{Path: f.Path, Head: f.head(), Accessed: accessTime(f.Local)}
		isText := !slices.Contains(c.Head, 0) && nodelog.IsMessage(string(c.Head))
		c.Log = strings.HasPrefix(f.Path, logs) || logName.MatchString(f.Path) && isText
		changes = append(changes, c)
	}
	return changes
}

// logs is the directory in which every file counts as a log.
const logs = "/var/log/"

// head returns the first bytes of a file, or nil if it is unreadable. It leaves the access time unchanged.
func (f File) head() []byte {
	file, err := os.OpenFile(f.Local, os.O_RDONLY|noAccessTime, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(file, 4<<10))
	return head
}

// Open returns the files that some processes have open for writing, except for their standard streams, removed files,
// and those on coup's file system. processes are directories in /proc.
func Open(processes []string) (files []File) {
	for _, process := range processes {
		descriptors, _ := os.ReadDir(process + "/fd") // it may have exited
		mounts, _ := os.ReadFile(process + "/mountinfo")
		for _, fd := range descriptors {
			link := process + "/fd/" + fd.Name()
			path, _ := os.Readlink(link)
			info, err := fd.Info()
			if err != nil || info.Mode()&0o200 == 0 || fd.Name() == "1" || fd.Name() == "2" ||
				!strings.HasPrefix(path, "/") || strings.HasSuffix(path, " (deleted)") {
				continue
			}
			details, _ := os.ReadFile(process + "/fdinfo/" + fd.Name())
			if isOutside(string(details), string(mounts)) {
				files = append(files, File{Path: path, Local: link})
			}
		}
	}
	return files
}

// isOutside reports whether a descriptor is on another file system than coup's, given its fdinfo and the process's
// mountinfo. It compares the subtype, because a container's own file system may use FUSE too.
func isOutside(details, mounts string) bool {
	_, id, _ := strings.Cut(details, "mnt_id:\t")
	id, _, _ = strings.Cut(id, "\n")
	for line := range strings.Lines(mounts) {
		if strings.HasPrefix(line, id+" ") {
			return !strings.Contains(line, " - fuse.coup ")
		}
	}
	return false
}
