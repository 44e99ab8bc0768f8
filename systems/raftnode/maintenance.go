package raftnode

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/systems"
)

// MaintenanceOperations implements systems.MaintenanceProvider.
func (System) MaintenanceOperations() []systems.Maintenance {
	return []systems.Maintenance{
		{Name: "compact-log", Do: compactLog},
		{Name: "move-leader", On: nemesis.RoleLeader, Do: moveLeader, MinNodes: 2},
	}
}

// compactLog makes a node take a snapshot and discard the entries that it covers.
func compactLog(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
	c, err := adminClient(nodes)
	if err != nil {
		return systems.Failed(err)
	}
	defer c.Close()
	if _, err := c.TakeSnapshot(ctx, at.ID); err != nil {
		return failedIfDefinite(err)
	}
	_, err = c.Truncate(ctx, at.ID)
	if refused, is := errors.AsType[*client.Error](err); is && refused.Type == api.NothingToTruncate {
		return nil // a node that keeps few entries has discarded them with the snapshot
	}
	return err
}

// moveLeader transfers the leadership to the next node.
func moveLeader(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
	if len(nodes) == 1 {
		return systems.Failed(errors.New("there is no other node"))
	}
	c, err := adminClient(nodes)
	if err != nil {
		return systems.Failed(err)
	}
	defer c.Close()
	next := 1 + slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == at.ID })
	_, err = c.Transfer(ctx, at.ID, nodes[next%len(nodes)].ID)
	return failedIfDefinite(err)
}

func adminClient(nodes []cluster.Node) (*client.Client, error) {
	urls := map[string]string{}
	for _, n := range nodes {
		if n.ClientURL != "" {
			urls[n.ID] = n.ClientURL
		}
	}
	return client.New(urls, client.Options{Timeout: 5 * time.Second, DialTimeout: time.Second})
}

func failedIfDefinite(err error) error {
	if refused, is := errors.AsType[*client.Error](err); is && refused.Definite {
		return systems.Failed(err)
	}
	return err
}
