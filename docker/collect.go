package docker

import (
	"context"
	"errors"
	"path/filepath"

	"coup/cluster/disk"
	"coup/cluster/nodes"
)

// collectFiles copies the node's action log, and its data if data is set, into a directory.
func (n *node) collectFiles(ctx context.Context, dir string, data bool) error {
	if n.cluster.Options.ActionLog {
		copyLog := func() error { return n.actionCopy(ctx).update(ctx) }
		// A pause is a fault that the run has not planned, but some daemons cannot copy a file that is growing.
		if copyLog() != nil {
			if err := n.whilePaused(ctx, copyLog); err != nil {
				return err
			}
		}
	}
	if !data {
		return nil
	}
	return n.whilePaused(ctx, func() error { return n.collectData(ctx, filepath.Join(dir, "data")) })
}

func (n *node) collectData(ctx context.Context, dir string) error {
	if !n.cluster.foreign() {
		return n.copyVolume(ctx, dataDir, dir)
	}
	places, err := n.dataDirs(ctx)
	if err != nil {
		return err
	}
	for _, place := range places {
		if err := n.copyVolume(ctx, place, filepath.Join(dir, filepath.FromSlash(place))); err != nil {
			return err
		}
	}
	return nil
}

// whilePaused calls do while the node does not run.
func (n *node) whilePaused(ctx context.Context, do func() error) error {
	now, err := state(ctx, n.engine, n.id)
	if err != nil {
		return err
	}
	if now.State == "running" {
		if err := n.Pause(ctx); err != nil && !errors.Is(err, nodes.ErrFrozen) {
			return err
		}
		defer func() { _ = n.Resume(context.WithoutCancel(ctx)) }()
	}
	return do()
}

// copyVolume copies the volume that is mounted at place. It reads the files itself if it can, because the daemon starts
// a process for each copy, and locks the container meanwhile.
func (n *node) copyVolume(ctx context.Context, place, target string) error {
	if source := n.localPath(ctx, place); source != "" {
		return disk.Copy(target, source)
	}
	return download(ctx, n.engine, n.id, place, target)
}

// localPath returns the directory of the volume that is mounted at place, or "" if this process cannot read that.
func (n *node) localPath(ctx context.Context, place string) string {
	if !n.cluster.disks.isLocal() {
		return ""
	}
	found, _ := inspect(ctx, n.engine, n.id)
	for _, m := range found.Mounts {
		if m.Destination == place {
			return m.Source
		}
	}
	return ""
}
