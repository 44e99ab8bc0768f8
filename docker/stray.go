package docker

import (
	"context"
	"os"
	"time"

	"coup/cluster/nodes"
	"coup/cluster/stray"
)

// StrayFiles implements stray.Cluster.
func (c *containers) StrayFiles(ctx context.Context, id string, since time.Time) (found []stray.Change, err error) {
	if !c.foreign() { // its root file system is read-only
		return nil, nil
	}
	err = c.On(id, "search the files of", func(n *nodes.Node[*node]) (err error) {
		found, err = n.Host.strayFiles(ctx, since)
		return err
	})
	return found, err
}

// StrayFiles implements stray.Cluster.
func (a *attached) StrayFiles(ctx context.Context, id string, since time.Time) (found []stray.Change, err error) {
	err = a.On(id, "search the files of", func(n *nodes.Node[*guest]) error {
		for _, p := range n.Host.parts {
			own, err := p.strayFiles(ctx, since)
			if err != nil {
				return err
			}
			found = append(found, own...)
		}
		return nil
	})
	return found, err
}

// strayFiles searches a container's open files and its own file system. It finds nothing on another machine.
func (b *instance) strayFiles(ctx context.Context, since time.Time) ([]stray.Change, error) {
	v, err := b.view(ctx)
	if err != nil || v.root == "" {
		return nil, err
	}
	files := stray.Open(processDirs(b.life.pid))
	for file := range v.added {
		if v.isRegular(file) {
			files = append(files, stray.File{Path: file, Local: v.root + file})
		}
	}
	return stray.Changed(files, since), nil
}

// isRegular does not follow a link, which would lead to a file of this machine.
func (v containerView) isRegular(file string) bool {
	info, err := os.Lstat(v.root + file)
	return err == nil && info.Mode().IsRegular()
}
