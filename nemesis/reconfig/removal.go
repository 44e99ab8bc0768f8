package reconfig

import (
	"context"
	"errors"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

var errNoMajority = errors.New("no majority is left to agree on a change")

// ClaimRemoval claims what a script needs in order to expel a node. That includes its process, which each readmission
// restarts if it is dead.
func ClaimRemoval(s *nemesis.Scene, node string) error {
	if len(nemesis.Serving(s.View, s.Cluster)) == 0 {
		return errNoMajority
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

// Wipe kills a node whose removal is proven, and empties its disk.
func (h *Held) Wipe(ctx context.Context, node string) error {
	h.r.include(node)
	return h.r.wipe(ctx, node)
}

// StartEmpty starts a node that was wiped, and does not wait for it. The node may become a member by that.
func (h *Held) StartEmpty(ctx context.Context, node string) error {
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
