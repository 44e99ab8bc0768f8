package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/internal/process"
)

const (
	// admitRetryDelay is the delay between listings of the members.
	admitRetryDelay = 100 * time.Millisecond
	// maxListedWait bounds awaitListed, because a node may be partitioned or paused, and need not list a learner.
	maxListedWait = time.Second
)

// Admit returns once newcomer may start, or an error if it must not. If the software requires a node to be a member
// before its first start, the caller of Grower.Add has added it. Environments call Admit from Grower.Add.
func Admit(ctx context.Context, s Software, nodes []Node, newcomer Node) error {
	if reserved, reserves := ctx.Value(reservationKey{}).(*Node); reserves {
		*reserved = Node{ID: newcomer.ID, Address: newcomer.Address}
		return errReserved
	}
	if a, ok := s.(Administered); ok && a.AddedFirst() {
		awaitListed(ctx, a, nodes, newcomer)
	}
	return nil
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

// reservationKey is the context key of the *Node that [Reserve] wants filled in.
type reservationKey struct{}

var errReserved = errors.New("the node is only reserved")

// Reserve allocates an ID and an address for a node, without starting it or making it a member. Cluster.Nodes does not
// include the node until Grower.Add is called with its ID.
func Reserve(ctx context.Context, g Grower) (reserved Node, err error) {
	_, err = g.Add(context.WithValue(ctx, reservationKey{}, &reserved), "")
	switch {
	case errors.Is(err, errReserved):
		return reserved, nil
	case err == nil:
		err = errors.New("the environment started a node that was only to be reserved")
	}
	return Node{}, err
}
