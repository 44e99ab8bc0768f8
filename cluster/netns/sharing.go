//go:build linux

package netns

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/cluster/netns/pid1"
	"coup/cluster/outside"
	"coup/cluster/writewatch"
)

// maxWrites bounds the paths that a writeLog keeps, besides the first in each directory.
const maxWrites = 10_000

// A writeLog collects the writes of a cluster's nodes outside their data directories.
type writeLog struct {
	wanted  bool        // see outside.WithWatch
	tracing atomic.Bool // see TraceUses
	refused atomic.Bool // a node has run without the watch, because it might have noticed it
	begun   time.Time   // before the first node started

	mu      sync.Mutex
	watched bool
	byPath  map[string]outside.Write
	dirs    map[string]bool
}

func (l *writeLog) add(path string, shared bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byPath == nil {
		l.byPath, l.dirs = map[string]outside.Write{}, map[string]bool{}
	}
	w, known := l.byPath[path]
	if dir := filepath.Dir(path); !known {
		if len(l.byPath) >= maxWrites && l.dirs[dir] || len(l.dirs) >= maxWrites {
			return
		}
		w, l.dirs[dir] = outside.Write{Path: path, First: time.Now(), Shared: shared}, true
	}
	w.Last = time.Now()
	l.byPath[path] = w
}

// watch returns the watch for a node. It is nil if the run has neither other clusters nor crash images, or if the node
// might notice it and its behavior counts. own is a directory that is discarded with the node, or data again.
func (c *local) watch(p cluster.Process, project pid1.Overlay, data, own string) *pid1.Watch {
	if !hasCompany && !c.writes.wanted && c.recording == nil {
		return nil
	}
	if !c.writes.tracing.Load() && !writewatch.Allowed(p.Program, p.WatchWrites) {
		c.writes.refused.Store(true)
		return nil
	}
	data, own = resolve(data), resolve(own)
	w := &pid1.Watch{Data: data, Writes: func(path string) { c.noteWrite(path, project, data, own) }, Active: func() {
		c.writes.mu.Lock()
		defer c.writes.mu.Unlock()
		c.writes.watched = true
	}}
	if private != nil {
		w.Mirrors = private.Roots
	}
	return w
}

// noteWrite logs a path unless it leads into one of the expected directories, or cannot hold a system's state.
// project is the overlay of the writer.
func (c *local) noteWrite(given string, project pid1.Overlay, expected ...string) {
	if isVirtual(given) { // /dev/stderr would lead to the output of this process
		return
	}
	path := resolve(given)
	in := func(dir string) bool { return within(path, dir) }
	if !isVirtual(path) && !isRuntimeCache(path) && !slices.ContainsFunc(expected, in) &&
		!slices.ContainsFunc(c.unwatched, in) {
		c.writes.add(path, !in(resolve(c.temp)) && !private.owns(path) && project.CopyOf(path) == "")
	}
}

// latestVersion returns where this process finds the most recent version that a node of the run has of a path.
func (c *local) latestVersion(path string) string {
	found, latest := path, time.Time{}
	c.hosts.Range(func(_, host any) bool {
		if project := host.(*node).project.Load(); project != nil {
			if info, err := os.Lstat(project.CopyOf(path)); err == nil && info.ModTime().After(latest) {
				found, latest = project.CopyOf(path), info.ModTime()
			}
		}
		return true
	})
	return found
}

// resolve returns an absolute path without symbolic links. Its last element need not exist.
func resolve(path string) string {
	path, _ = filepath.Abs(path)
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	} else if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
		return filepath.Join(dir, filepath.Base(path))
	}
	return path
}

func isVirtual(path string) bool {
	return within(path, "/proc") || within(path, "/sys") || within(path, "/dev") && !within(path, sharedMemory)
}

// isRuntimeCache reports whether Python or the JVM writes a file for itself, and can do without it.
func isRuntimeCache(path string) bool {
	return strings.Contains(path, "/__pycache__") || strings.Contains(path, "/hsperfdata_")
}

// OutsideWrites implements outside.Observer.
func (c *local) OutsideWrites() (writes []outside.Write, watched bool) {
	if c.writes.refused.Load() {
		c.noteOpenFiles()
	}
	c.writes.mu.Lock()
	writes = slices.Collect(maps.Values(c.writes.byPath))
	watched = c.writes.watched && !c.writes.refused.Load()
	c.writes.mu.Unlock()
	for i, w := range writes {
		info, err := os.Lstat(c.latestVersion(w.Path))
		if err == nil {
			writes[i].Type = info.Mode().Type()
		}
		if writes[i].Gone = err != nil; err == nil && info.ModTime().After(w.Last) { // it may have stayed open
			writes[i].Last = info.ModTime()
		}
	}
	slices.SortFunc(writes, func(a, b outside.Write) int { return a.First.Compare(b.First) })
	return writes, watched
}

// CheckApart returns why other clusters of the same system cannot run beside this one, or nil if they can.
func (c *local) CheckApart() error {
	if !canConfine() {
		return errors.New("coup cannot give each cluster its own /tmp here")
	}
	c.noteOpenFiles() // clients are not watched
	writes, watched := c.OutsideWrites()
	if dirs := outside.Directories(writes, func(w outside.Write) bool { return w.Shared }); len(dirs) > 0 {
		return errors.New(outside.Describe(dirs))
	} else if !watched {
		return errors.New("coup cannot see where the nodes write here")
	}
	return nil
}

// Unseen returns notes on what the cluster did not observe.
func (c *local) Unseen() []string {
	if c.writes.refused.Load() {
		return []string{writewatch.Unseen}
	}
	return nil
}

// ProjectFiles returns the user's files of which a node has changed its own version.
func (c *local) ProjectFiles() (paths []string) {
	for _, n := range c.All() {
		if project := n.Host.project.Load(); project != nil {
			paths = append(paths, slices.DeleteFunc(project.Changed(), isRuntimeCache)...)
		}
	}
	return paths
}

// noteOpenFiles logs the files that the run's processes have open for writing now.
func (c *local) noteOpenFiles() {
	for _, path := range openForWriting("/proc") {
		c.noteWrite(path, pid1.Overlay{}, resolve(c.temp))
	}
}

// openForWriting returns the files that other processes have opened or mapped for writing, except for those that they
// may have inherited from this one.
func openForWriting(proc string) (paths []string) {
	own := writableFiles(filepath.Join(proc, "self"))
	dirs, _ := filepath.Glob(filepath.Join(proc, "[0-9]*")) // the pattern is valid
	for _, dir := range dirs {
		paths = append(paths, writableFiles(dir)...)
	}
	return slices.DeleteFunc(paths, func(path string) bool {
		return !filepath.IsAbs(path) || strings.HasSuffix(path, " (deleted)") || slices.Contains(own, path)
	})
}

// writableFiles returns the targets of a process's writable descriptors and shared mappings.
func writableFiles(process string) (targets []string) {
	descriptors, _ := os.ReadDir(filepath.Join(process, "fd"))
	for _, fd := range descriptors {
		if info, err := fd.Info(); err == nil && info.Mode()&0o200 != 0 {
			target, _ := os.Readlink(filepath.Join(process, "fd", fd.Name()))
			targets = append(targets, target)
		}
	}
	mapped, _ := os.ReadFile(filepath.Join(process, "maps"))
	for line := range strings.Lines(string(mapped)) {
		if i := strings.Index(line, " /"); i >= 0 && strings.Contains(line[:i], " rw-s ") {
			targets = append(targets, strings.TrimSpace(line[i:]))
		}
	}
	return targets
}
