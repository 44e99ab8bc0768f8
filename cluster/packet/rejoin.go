package packet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
)

// Lose records that a node has died and that its network namespace is gone. It removes the other nodes' rules for that
// node's address, which may soon be reassigned.
func (n *Network) Lose(ctx context.Context, id string) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	err := n.eachActiveFault(id, func(l cluster.Link, d cluster.Degradation) error {
		where := endOf(d.Kind)
		if nodeAt(l, where) == id {
			return nil
		}
		_, err := n.each(ctx, n.members(true), []cluster.Link{l}, where, calmAction(d.Kind))
		return err
	})
	n.note(id, func(k *memberRecord) { k.gone = true })
	n.loseSite(id)
	return err
}

// Return records that a lost node is back, in a new network namespace and possibly at a new address. It reapplies the
// active faults on both ends of the node's links, and verifies that the cut links are cut and that the undisturbed ones
// work.
func (n *Network) Return(ctx context.Context, id string, m Member, bound time.Duration) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	n.enter(id, m)
	var cut []cluster.Link
	err := n.eachActiveFault(id, func(l cluster.Link, d cluster.Degradation) error {
		if d.Kind == Cut {
			cut = append(cut, l)
		}
		return n.apply(ctx, []cluster.Link{l}, d)
	})
	if err != nil {
		return err
	}
	if err := n.settle(ctx, n.undisturbed(id), bound); err != nil {
		return err
	}
	probes, err := n.Probe(ctx, cut)
	for _, p := range probes {
		if p.Received > 0 {
			err = errors.Join(err, fmt.Errorf("%s should be blocked, but carries packets since %s restarted", p.Link, id))
		}
	}
	return err
}

// eachActiveFault calls do for each active fault on the links between a node and the live members.
func (n *Network) eachActiveFault(id string, do func(cluster.Link, cluster.Degradation) error) error {
	whole := n.liveLinks(n.linksOf(id))
	var failures []error
	for r, d := range n.force {
		if slices.Contains(whole, r.Link) {
			failures = append(failures, do(r.Link, d))
		}
	}
	return errors.Join(failures...)
}
