package sshhosts

import (
	"context"
	"time"

	"coup/cluster/nodes"
	"coup/cluster/rpc"
	"coup/cluster/stray"
)

// ProjectFiles returns the files on the machines of which a node has changed its own version.
func (c *hosts) ProjectFiles() (paths []string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for _, n := range c.All() {
		own, _ := rpc.Call[[]string](ctx, n.Host.agent, "ProjectFiles") // the run reports a machine that is gone
		paths = append(paths, own...)
	}
	return paths
}

// StrayFiles implements stray.Cluster.
func (c *hosts) StrayFiles(ctx context.Context, id string, since time.Time) (found []stray.Change, err error) {
	err = c.On(id, "search the files of", func(n *nodes.Node[*node]) (err error) {
		found, err = rpc.Call[[]stray.Change](ctx, n.Host.agent, "StrayFiles", since, time.Now())
		return err
	})
	return found, err
}
