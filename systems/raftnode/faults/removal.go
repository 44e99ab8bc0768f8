package faults

import (
	"context"
	"errors"
	"fmt"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/raftnode/raft/confchange"
)

// BeginRemoval is [reconfig.BeginRemoval] for raftnode, which removes several nodes with one command.
func BeginRemoval(ctx context.Context, s *nemesis.Scene) (reconfig.Removal, error) {
	a, _, err := newVotersFault(ctx, s)
	if err != nil {
		return nil, err
	}
	return a, nil
}

// Expel implements reconfig.Removal.
func (a *memberFault) Expel(ctx context.Context, nodes, _ []string) (*cluster.Members, error) {
	a.Remove = append(nemesis.Without(a.Remove, nodes...), nodes...)
	agreed, err := a.change(ctx, changesOf(confchange.Remove, nodes))
	if _, refused := errors.AsType[*refusedError](err); refused {
		return nil, fmt.Errorf("%w: %w", reconfig.ErrNotExpelled, err)
	}
	if err != nil {
		return nil, err
	}
	return recordOf(agreed), nil
}

// Wipe implements reconfig.Removal.
func (a *memberFault) Wipe(ctx context.Context, node string) error { return a.deleteNode(ctx, node) }

// StartEmpty implements reconfig.Removal.
func (a *memberFault) StartEmpty(ctx context.Context, node string) error {
	_, err := a.nodes.Add(ctx, node)
	return err
}
