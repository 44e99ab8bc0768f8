//go:build linux

package netns

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"coup/cluster/disktrace"
	"coup/cluster/nodes"
	"coup/cluster/powerfs"
)

var _ disktrace.Environment = (*local)(nil)

// record gives a new node a trace, if the run records disks.
func (c *local) record(id string, n *node) {
	c.hosts.Store(id, n)
	if c.recording != nil && n.Powered() {
		n.trace = c.recording.NewTrace(id, filepath.Join(c.temp, id+".trace"))
		n.Disk().Record(n.trace, true)
	}
}

func (c *local) removeTraces() {
	if c.recording != nil {
		c.recording.Finish()
		for _, t := range c.recording.Traces() {
			t.Remove()
		}
	}
}

// EndRun implements disktrace.Environment.
func (c *local) EndRun(ctx context.Context) (dir string, err error) {
	dir = filepath.Join(c.temp, "images")
	return dir, errors.Join(os.Mkdir(dir, 0o755), c.Every(func(n *nodes.Node[*node]) error {
		if n.Host.Tree == nil || n.Host.Dead() {
			return nil
		}
		if err := n.Host.Kill(ctx); !errors.Is(err, os.ErrProcessDone) {
			return err
		}
		return nil
	}))
}

// ChangedWorkDir implements disktrace.Environment.
func (c *local) ChangedWorkDir(id string, after time.Time) (changed bool) {
	host, _ := c.hosts.Load(id)
	n := host.(*node)
	if n.work == string(n.Folder) {
		return false
	}
	_ = filepath.Walk(n.work, func(_ string, info fs.FileInfo, err error) error { // it follows no link
		if changed = err == nil && info.ModTime().After(after); changed {
			return filepath.SkipAll
		}
		return nil
	})
	return changed
}

// Replay implements disktrace.Environment.
func (c *local) Replay(t *disktrace.Trace, dir string) (disktrace.Replay, error) {
	return powerfs.NewReplay(t, dir, powerfs.RulesOf(c.Options.FileSystem, c.Options.PosixNames))
}
