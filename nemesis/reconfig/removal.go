package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

// A Removal takes nodes out of the cluster for a script, and may wipe those that stop. Heal restores the original
// members, and returns the evidence of all requests so far. More calls of Expel may follow it.
type Removal interface {
	nemesis.Installed
	// Expel removes voters, and returns the members that a majority then lists. The caller has killed those in dead,
	// which keep their disks. An error that wraps [ErrNotExpelled] means that no request can still take effect.
	Expel(ctx context.Context, nodes, dead []string) (*cluster.Members, error)
	// Wipe kills a node whose removal is proven, and empties its disk.
	Wipe(ctx context.Context, node string) error
	// StartEmpty starts a node that was wiped, and does not wait for it. The node may become a member by that.
	StartEmpty(ctx context.Context, node string) error
}

// ErrNotExpelled means that the cluster has kept its members.
var ErrNotExpelled = errors.New("the removal had no effect")

// BeginRemoval returns an error unless all nodes are voters. It changes nothing yet.
func BeginRemoval(ctx context.Context, s *nemesis.Scene) (Removal, error) {
	if own := reformer(s.Cluster); own != nil {
		return own.BeginRemoval(ctx, s)
	}
	h := newHeldChange(s)
	return h, h.begin(ctx)
}

// ClaimRemoval claims what a script needs in order to expel a node. That includes its process, which each readmission
// restarts if it is dead.
func ClaimRemoval(s *nemesis.Scene, node string) error {
	if len(nemesis.Serving(s.View, s.Cluster)) == 0 {
		return errors.New("no majority is left to agree on a change")
	}
	return nemesis.Claim(s.View, claimsOf([]string{node}, true)...)
}

func claimsOf(removed []string, withProcesses bool) []nemesis.Resource {
	claims := append(nemesis.ResourcesOf(nemesis.TheMembership, removed), MemberList)
	if withProcesses {
		claims = append(claims, nemesis.ResourcesOf(nemesis.TheProcess, removed)...)
	}
	return claims
}

// Removable returns the nodes that a fault may remove. A removed leader that stops would do so before the others learn
// of its removal.
func Removable(s *nemesis.Scene) []string {
	if StopsWhenRemoved(s.Cluster) {
		return nemesis.Without(nemesis.IDs(s.Cluster), s.Leader)
	}
	return nemesis.IDs(s.Cluster)
}

// StopsWhenRemoved reports whether a removed node can rejoin only with an empty disk.
func StopsWhenRemoved(c cluster.Cluster) bool {
	a := API(c)
	return a != nil && (RejoinsEmpty(a) || a.AddedFirst() || Features(c).JoinsOnStart)
}

// TestQuorum verifies a removal by its effect on the quorum, and adds the result to the outcome of its injection. A
// system with its own way to change the members has its own proof.
func TestQuorum(ctx context.Context, active nemesis.Installed, o nemesis.Outcome) nemesis.Outcome {
	held, generic := active.(*heldChange)
	if !generic || o.Result != nemesis.ResultInstalled {
		return o
	}
	test, err := held.proveEffect(ctx)
	return WithQuorum(o, test, err)
}

// Expel implements Removal.
func (h *heldChange) Expel(ctx context.Context, nodes, dead []string) (*cluster.Members, error) {
	nemesis.Pause(ctx, StragglerWait(h.r.scene))
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	r := h.r
	h.Remove = append(nemesis.Without(h.Remove, nodes...), nodes...)
	r.spared = h.Remove
	r.movable = nemesis.Without(slices.Concat(nemesis.Without(r.movable, nodes...), nodes), dead...)
	err := r.reach(ctx, nemesis.Without(r.config.Voters, nodes...))
	if err != nil && h.isDecided() {
		err = fmt.Errorf("%w: %w", ErrNotExpelled, err)
	}
	return &cluster.Members{Voters: r.config.Voters}, err
}

// Wipe implements Removal.
func (h *heldChange) Wipe(ctx context.Context, node string) error {
	h.r.movable = append(nemesis.Without(h.r.movable, node), node)
	return h.r.wipe(ctx, node)
}

// StartEmpty implements Removal.
func (h *heldChange) StartEmpty(ctx context.Context, node string) error {
	r := h.r
	if r.software.AddedFirst() {
		added := func(c membership.Config) bool { return c.Contains(node) }
		if err := r.request(ctx, change{membership.Add, node}, added); err != nil {
			return err
		}
	}
	if r.features.JoinsOnStart {
		return r.join(ctx, node)
	}
	return r.start(ctx, node)
}
