package nodes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"coup/cluster/disk"
)

// A startCopier is a Host that can copy its data before each start cheaply; see disk.Folder.
type startCopier interface {
	SaveForStart(ctx context.Context)
	KeepStartCopy(to string) error
}

// saveForStart copies the data of a node that coup has stopped. A node that has exited by itself keeps its earlier
// copy, which then shows the data before the first of the starts that failed.
func (n *Node[H]) saveForStart(ctx context.Context) {
	if host, ok := any(n.Host).(startCopier); ok && n.stopped {
		host.SaveForStart(ctx)
	}
	n.stopped = false
}

// KeepDataBeforeStart copies the data that a node had when it was first restarted after coup had last stopped it, into
// the directory to. It returns fs.ErrNotExist if the environment has no such copy.
func (c *Cluster[H]) KeepDataBeforeStart(id, to string) error {
	return c.On(id, "keep the data of", func(n *Node[H]) error {
		if host, ok := any(n.Host).(startCopier); ok {
			return host.KeepStartCopy(to)
		}
		return fs.ErrNotExist
	})
}

// KeepData copies the present data of a node into the directory to, unless it has more than limit bytes. It kills the
// node if it is running.
func (c *Cluster[H]) KeepData(ctx context.Context, id, to string, limit int64) error {
	return c.On(id, "keep the data of", func(n *Node[H]) error {
		if s, err := n.Host.State(ctx); err != nil || s.State != "dead" {
			if err := n.Host.Kill(ctx); err != nil && !errors.Is(err, os.ErrProcessDone) {
				return err
			}
		}
		sizes, err := n.Host.Sizes(ctx)
		if err != nil {
			return err
		}
		if total := disk.Total(sizes); total > limit {
			return fmt.Errorf("it has %d MiB, and the limit is %d MiB", total>>20, limit>>20)
		}
		files, err := n.Host.Files(ctx)
		if err = errors.Join(err, os.MkdirAll(to, 0o755)); err != nil {
			return err
		}
		return disk.Folder(to).SetBack(ctx, files)
	})
}
