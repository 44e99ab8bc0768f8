package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/internal/process"
)

const (
	// admitRetryDelay is the delay between attempts to add a node as a member, and between listings of the members.
	admitRetryDelay = 100 * time.Millisecond
	// maxListedWait bounds awaitListed, because a node may be partitioned or paused, and need not list a learner.
	maxListedWait = time.Second
)

// Admit adds newcomer as a member if the software requires that before the node's first start. It asks the nodes
// in turn, and starts over until ctx ends if all refuse. Environments call it from Grower.Add.
func Admit(ctx context.Context, s Software, nodes []Node, newcomer Node) (err error) {
	admit, replaced := ctx.Value(admissionKey{}).(admission)
	if replaced {
		err = admit(newcomer)
	}
	a, ok := s.(Administered)
	if err != nil || !ok || !a.AddedFirst() {
		return err
	}
	if !replaced {
		err = addMember(ctx, a, nodes, newcomer)
	}
	if err == nil {
		awaitListed(ctx, a, nodes, newcomer)
	}
	return err
}

func addMember(ctx context.Context, a Administered, nodes []Node, newcomer Node) error {
	orders := a.Administer(nodes)
	defer orders.Close()
	for {
		var unknown error
		err := errors.New("there is no node to query")
		for _, n := range nodes {
			if unknown != nil && isListed(ctx, a, nodes, n.ID, newcomer) {
				return nil
			}
			if err = orders.Add(ctx, n.ID, newcomer); err == nil {
				return nil
			}
			if unknown == nil && !errors.As(err, new(*RefusedError)) {
				unknown = err
			}
		}
		if unknown != nil {
			return unknown
		}
		if process.Sleep(ctx, admitRetryDelay) != nil {
			return err
		}
	}
}

// isListed reports whether a majority confirms to a node that newcomer is a member.
func isListed(ctx context.Context, a Administered, nodes []Node, node string, newcomer Node) bool {
	orders := a.Administer(append(slices.Clone(nodes), newcomer))
	defer orders.Close()
	ctx, cancel := context.WithTimeout(ctx, maxListedWait)
	defer cancel()
	listed, err := orders.Members(ctx, node, true)
	return err == nil && slices.Contains(listed, newcomer.ID)
}

// awaitListed waits until the nodes that respond list a new member. That member may ask any one of them for the members
// when it starts, and exit if it is not among them, as in etcd.
func awaitListed(ctx context.Context, a Administered, nodes []Node, newcomer Node) {
	orders := a.Administer(append(slices.Clone(nodes), newcomer)) // a listing may have only its address
	defer orders.Close()
	ctx, cancel := context.WithTimeout(ctx, maxListedWait)
	defer cancel()
	for _, n := range nodes {
		for {
			listed, err := orders.Members(ctx, n.ID, false)
			if err != nil || slices.Contains(listed, newcomer.ID) || process.Sleep(ctx, admitRetryDelay) != nil {
				break
			}
		}
	}
}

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
