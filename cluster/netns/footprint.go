//go:build linux

package netns

import (
	"context"
	"strings"

	"coup/cluster/footprint"
	"coup/cluster/nodes"
	"coup/cluster/tree"
)

// Footprint implements footprint.Cluster. It reads the directory behind coup's file system, so no disk fault applies.
func (c *local) Footprint(_ context.Context, id string, data bool) (footprint.Node, error) {
	found := footprint.Node{Init: true, Data: footprint.Unknown}
	var dirs []string
	err := c.On(id, "measure", func(n *nodes.Node[*node]) error {
		if n.Host.Tree != nil && !n.Host.Dead() {
			found.PID = n.Host.Pid
		}
		dirs = []string{string(n.Host.Folder)}
		if strings.HasSuffix(n.Host.work, tree.WorkSuffix) {
			dirs = append(dirs, n.Host.work)
		}
		return nil
	})
	if data { // outside On, so that no fault waits for it
		found.Data = footprint.DataSize(dirs...)
	}
	return found, err
}
