package docker

import (
	"context"
	"io"
	"path"
	"path/filepath"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"coup/cluster/nodelog"
)

// unreadLogsTime bounds the search of one container's files.
const unreadLogsTime = time.Minute

// RecordUnreadLogs records a loss for each node that has a log file which coup could not follow.
func (c *containers) RecordUnreadLogs(ctx context.Context) {
	for _, n := range c.All() {
		n.Host.recordUnreadLogs(ctx)
	}
}

// RecordUnreadLogs is like that of containers.
func (a *attached) RecordUnreadLogs(ctx context.Context) {
	for _, n := range a.All() {
		for _, p := range n.Host.parts {
			p.recordUnreadLogs(ctx)
		}
	}
}

func (b *instance) recordUnreadLogs(ctx context.Context) {
	if b.id == "" || b.life == nil || b.followsFiles {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, unreadLogsTime)
	defer cancel()
	dir := filepath.Join(b.runDir, "nodes", b.node)
	name, err := b.findUnreadLog(ctx)
	if name != "" {
		nodelog.Unread(dir, name)
	} else if err != nil {
		nodelog.Lost(dir, "the container could not be searched for log files: %v", err)
	}
}

// findUnreadLog asks the daemon for a log file in the container's volumes, or among the files that it has changed. It
// returns "" if there is none.
func (b *instance) findUnreadLog(ctx context.Context) (name string, err error) {
	found, err := inspect(ctx, b.engine, b.id)
	if err != nil {
		return "", err
	}
	changed, err := b.engine.ContainerDiff(ctx, b.id, client.ContainerDiffOptions{})
	if err != nil {
		return "", err
	}
	var places []string
	for _, change := range changed.Changes {
		if nodelog.IsRequired(change.Path, b.optionalLogs) {
			places = append(places, change.Path)
		}
	}
	for _, m := range found.Mounts {
		if m.Type == mount.TypeVolume && m.RW {
			places = append(places, m.Destination)
		}
	}
	for _, place := range places {
		err = stream(ctx, b.engine, b.id, place, func(archive io.Reader) (err error) {
			name, err = nodelog.FindUnread(archive, path.Dir(place), b.optionalLogs)
			return err
		})
		if name != "" || err != nil && !errdefs.IsNotFound(err) {
			return name, err
		}
	}
	return "", nil
}
