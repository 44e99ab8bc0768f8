package raftnode

import (
	"context"

	"coup/cluster"
	"coup/nemesis/reconfig"
	"coup/systems/raftnode/faults"
)

var _ interface {
	cluster.Administered
	reconfig.JoinWaiter
	reconfig.Confirmer
} = System{}

// AddedFirst implements cluster.Administered.
func (System) AddedFirst() bool { return false }

// Farewell implements cluster.Administered. A removed node keeps running.
func (System) Farewell() string { return "" }

// Administer implements cluster.Administered.
func (System) Administer(nodes []cluster.Node) cluster.Administrator { return faults.Administer(nodes) }

// AwaitJoinable implements reconfig.JoinWaiter.
func (System) AwaitJoinable(ctx context.Context, node cluster.Node) error {
	return faults.AwaitJoinable(ctx, node)
}

// ConfirmMembers implements reconfig.Confirmer.
func (System) ConfirmMembers(ctx context.Context, c cluster.Cluster) (*cluster.Members, error) {
	return faults.ConfirmMembers(ctx, c)
}
