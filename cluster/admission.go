package cluster

import (
	"context"
	"errors"
)

type admissionKey struct{}

// An admission replaces the request that [Admit] would send. If it returns an error, the node is not started.
type admission func(newcomer Node) error

// WithoutAdmission returns a context with which Grower.Add starts a node without first making it a member.
func WithoutAdmission(ctx context.Context) context.Context {
	return context.WithValue(ctx, admissionKey{}, admission(func(Node) error { return nil }))
}

var errReserved = errors.New("the node is only reserved")

// Reserve allocates an ID and an address for a node, without starting it or making it a member. Cluster.Nodes does not
// include the node until Grower.Add is called with its ID.
func Reserve(ctx context.Context, g Grower) (reserved Node, err error) {
	_, err = g.Add(context.WithValue(ctx, admissionKey{}, admission(func(newcomer Node) error {
		reserved = Node{ID: newcomer.ID, Address: newcomer.Address}
		return errReserved
	})), "")
	switch {
	case errors.Is(err, errReserved):
		return reserved, nil
	case err == nil:
		err = errors.New("the environment started a node that was only to be reserved")
	}
	return Node{}, err
}
