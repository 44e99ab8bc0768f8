package soak

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// maxFormerLogs is for how many former members, and former containers of one member, a soak keeps the logs.
const maxFormerLogs = 20

// A releaser is a cluster that can free the resources of the nodes that membership faults have removed.
type releaser interface {
	ReleaseRemoved(ctx context.Context) (ids []string, err error)
}

// releaseMembers frees the nodes that a window has removed, and deletes the oldest logs of such nodes, which have
// all been searched. evidence means that the window is kept, and so needs the logs of its nodes.
func (k *soaking) releaseMembers(ctx context.Context, evidence bool) error {
	c, can := k.session.Cluster().(releaser)
	if !can {
		return nil
	}
	ids, err := c.ReleaseRemoved(ctx)
	if !evidence {
		k.released = append(k.released, ids...)
	}
	logs := filepath.Join(k.report.Dir, "nodes")
	for ; len(k.released) > maxFormerLogs; k.released = k.released[1:] {
		err = errors.Join(err, os.RemoveAll(filepath.Join(logs, k.released[0])))
	}
	if k.kept == 0 {
		for _, node := range k.session.Cluster().Nodes() {
			err = errors.Join(err, pruneContainerLogs(filepath.Join(logs, node.ID)))
		}
	}
	return err
}

// pruneContainerLogs deletes the oldest logs in a node's directory. In Docker, it gets one for each new container.
func pruneContainerLogs(dir string) (err error) {
	names, _ := fs.Glob(os.DirFS(dir), "node-[0-9]*.log") // the pattern is well formed
	modified := map[string]time.Time{}
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil {
			modified[name] = info.ModTime()
		}
	}
	slices.SortFunc(names, func(a, b string) int { return modified[a].Compare(modified[b]) })
	for _, name := range names[:max(0, len(names)-maxFormerLogs)] {
		err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
	}
	return err
}
