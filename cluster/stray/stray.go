// Package stray finds the files outside coup's file system in which a node may keep its data. A power loss does not
// reach them.
package stray

import (
	"context"
	"io"
	"os"
	"regexp"
	"strings"
	"time"

	"coup/cluster/nodelog"
)

// A Cluster is a cluster that can search for the stray files of its nodes.
type Cluster interface {
	// StrayFiles returns the paths of those that a node has changed since a time, as the node sees them.
	StrayFiles(ctx context.Context, node string, since time.Time) ([]string, error)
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

// Changed returns the paths of the files that were modified after a time, and may hold data.
func Changed(files []File, since time.Time) (paths []string) {
	for _, f := range files {
		if Incidental(f.Path) {
			continue
		}
		info, err := os.Stat(f.Local)
		if err == nil && info.Mode().IsRegular() && info.Size() > 0 && info.ModTime().After(since) && !f.isLog() {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// isLog reports whether a file is named like a log, and begins with messages for people.
func (f File) isLog() bool {
	if !logName.MatchString(f.Path) {
		return false
	}
	file, err := os.Open(f.Local)
	if err != nil {
		return false
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(file, 4<<10)) // an unreadable file may hold anything
	return !strings.Contains(string(head), "\x00") && nodelog.IsMessage(string(head))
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
