// Package footprint measures the memory, open files, threads, processes and data of nodes that run on this machine.
package footprint

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"time"
)

// A Cluster is a cluster whose nodes can be measured.
type Cluster interface {
	// Footprint locates the processes of a node. If data is set, it also measures its files.
	Footprint(ctx context.Context, node string, data bool) (Node, error)
}

// A Node describes where a node runs.
type Node struct {
	PID  int   // of the ancestor of its processes; 0 if it is dead, or runs on another machine
	Init bool  // that process is one of coup's, and not the node's
	Data int64 // the size of its files in bytes, or Unknown
	// Others is like PID, for the further containers of a node that has several.
	Others []int
	// Helpers are the processes of coup that serve the node, unless they descend from this process. They may include 0.
	Helpers []int
}

// Unknown stands for a quantity that could not be measured.
const Unknown = -1

// Use is what some processes use together.
type Use struct {
	// Memory is their anonymous memory in bytes, resident or swapped, plus the shared memory of the one that has most. It
	// omits mapped files, whose pages the kernel can drop.
	Memory    int64
	Files     int // open descriptors; Unknown before Linux 6.2 if the processes belong to another user
	Threads   int
	Processes int // including zombies
}

// A Table is a list of this machine's processes.
type Table struct {
	children map[int][]int
	began    map[int]time.Duration // since the machine started
}

// Below returns a process and its descendants, or nil if it has exited. It omits the processes in except, and their
// descendants.
func (t Table) Below(pid int, except map[int]bool) (pids []int) {
	if _, exists := t.began[pid]; !exists {
		return nil
	}
	for next := []int{pid}; len(next) > 0 && len(pids) < len(t.began); next = next[1:] {
		if !except[next[0]] {
			pids = append(pids, next[0])
			next = append(next, t.children[next[0]]...)
		}
	}
	return pids
}

// Began returns when a process started, as a time since the machine did. It has a resolution of 10 ms.
func (t Table) Began(pid int) time.Duration { return t.began[pid] }

// DataSize returns the size in bytes of the files below some directories, without their holes. It returns Unknown if
// there is no directory, or one is unreadable.
func DataSize(dirs ...string) (size int64) {
	for _, dir := range dirs {
		err := filepath.WalkDir(dir+string(filepath.Separator), func(_ string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				var info fs.FileInfo
				if info, err = entry.Info(); err == nil {
					size += stored(info)
				}
			}
			if entry != nil && errors.Is(err, fs.ErrNotExist) { // the node has just removed it
				return nil
			}
			return err
		})
		if err != nil {
			return Unknown
		}
	}
	if len(dirs) == 0 {
		return Unknown
	}
	return size
}
