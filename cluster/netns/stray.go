//go:build linux

package netns

import (
	"context"
	"slices"
	"time"

	"coup/cluster/nodes"
	"coup/cluster/stray"
)

// StrayFiles implements stray.Cluster.
func (c *local) StrayFiles(_ context.Context, id string, since time.Time) ([]stray.Change, error) {
	var files []stray.File
	err := c.On(id, "search the files of", func(n *nodes.Node[*node]) error {
		files = n.Host.StrayFiles()
		return nil
	})
	files = slices.DeleteFunc(files, func(f stray.File) bool {
		return slices.ContainsFunc(c.unwatched, func(dir string) bool { return within(f.Path, dir) })
	})
	return stray.Changed(files, since), err
}
