//go:build linux

package netns

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/netns/pid1"
	"coup/cluster/outside"
)

// TraceUses implements disktrace.Environment.
func (c *local) TraceUses(on bool) { c.writes.tracing.Store(on) }

// watch returns the watch for a node whose working directory stands for the one that it had in the run.
func (s *sandbox) watch(p cluster.Process, project pid1.Overlay, data, work, original string) *pid1.Watch {
	return s.cluster.trace(s.cluster.watch(p, project, data, s.dir), work, original)
}

// writeWatch returns the watch for a node of the run itself.
func (n *node) writeWatch(p cluster.Process, project pid1.Overlay) *pid1.Watch {
	return n.cluster.trace(n.cluster.watch(p, project, string(n.Folder), string(n.Folder)), "", "")
}

// adopt applies the result of outside.WantsWatch, before any node starts.
func (l *writeLog) adopt(earlier []outside.Write, wanted bool) {
	l.wanted = wanted
	l.begun = time.Now()
	l.tracing.Store(len(earlier) > 0)
	for _, w := range earlier {
		l.add(w.Path, w.Shared)
	}
}

// trace makes a watch report uses, if they are being traced. Paths in work count as in original, unless that is empty.
func (c *local) trace(w *pid1.Watch, work, original string) *pid1.Watch {
	l := &c.writes
	if w == nil || !l.tracing.Load() {
		return w
	}
	trace := useTrace{log: l, begun: time.Now(), overwritten: map[string]bool{}}
	work = resolve(work)
	w.Uses = func(path string, use pid1.Use) {
		if original != "" && within(path, work) {
			path = original + strings.TrimPrefix(path, work)
		}
		if isVirtual(path) {
			return
		}
		path = resolve(path)
		if l.refused.Load() && !within(path, w.Data) {
			c.inferWrite(path, trace.begun, w.Writes)
		}
		trace.add(path, use)
	}
	return w
}

// inferWrite stands in for a watch that was refused. It passes a file that a traced node uses to write, if it was
// modified between the start of the cluster and that of the trace. Its first change is then assumed to be early.
func (c *local) inferWrite(path string, traced time.Time, write func(string)) {
	l := &c.writes
	info, err := os.Lstat(c.latestVersion(path))
	if err != nil || info.IsDir() || info.ModTime().Before(l.begun) || info.ModTime().After(traced) {
		return
	}
	write(path)
	l.mu.Lock()
	defer l.mu.Unlock()
	if w, known := l.byPath[path]; known {
		w.First = l.begun
		w.Last = info.ModTime()
		l.byPath[path] = w
	}
}

// A useTrace records how one start of a node uses the files that earlier ones have written.
type useTrace struct {
	log         *writeLog
	begun       time.Time
	overwritten map[string]bool
}

func (t useTrace) add(path string, use pid1.Use) {
	t.log.mu.Lock()
	defer t.log.mu.Unlock()
	switch _, known := t.log.byPath[path]; {
	case use == pid1.Locks:
		t.mark(path, outside.Locked)
	case use == pid1.Appends:
		t.mark(path, outside.Appended)
	case use == pid1.Overwrites:
		t.overwritten[path] = true
	case t.overwritten[path]:
		t.mark(path, outside.Scratch)
	case use == pid1.LooksUp:
		t.mark(path, outside.LookedUp)
	case t.log.dirs[path]: // a listing
		for entry := range t.log.byPath {
			if filepath.Dir(entry) == path && !t.overwritten[entry] {
				t.mark(entry, outside.LookedUp)
			}
		}
	case known:
		t.mark(path, outside.Read)
	default: // it may have been written before its directory was renamed
		for dir := filepath.Dir(path); len(dir) > 1; dir = filepath.Dir(dir) {
			if !t.log.dirs[dir] {
				t.mark(dir, outside.Read)
			}
		}
	}
}

func (t useTrace) mark(path string, use outside.Use) {
	if w, known := t.log.byPath[path]; known && w.First.Before(t.begun) {
		w.Use |= use
		t.log.byPath[path] = w
	}
}
