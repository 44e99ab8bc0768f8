package reconfig

import (
	"context"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

// scriptClient is the admin client of a script. Unlike coup itself, it expects requests to fail.
const scriptClient = 1

// A Driver sends the membership requests of a script, records them for the checker, and restores the members. Removed
// nodes must keep running. It is not safe for concurrent use.
type Driver struct{ r *reconfiguration }

// NewDriver returns the driver of a cluster whose nodes are its voters.
func NewDriver(s *nemesis.Scene) *Driver {
	r := newReconfiguration(s, "the script")
	r.config = membership.Config{Voters: r.original}
	r.history.Initial, r.settled, r.scripted = r.config, true, true
	return &Driver{r}
}

// Send asks a node once to remove a member, or to add it again.
func (d *Driver) Send(ctx context.Context, node string, op membership.Op, member string) membership.Result {
	d.r.movable = append(nemesis.Without(d.r.movable, member), member)
	return ResultOf(d.r.send(ctx, scriptClient, node, change{op, member}))
}

// Undecided reports whether a request may still take effect.
func (d *Driver) Undecided() bool { return !d.r.pendingUntil.IsZero() }

// Decide notes that a listing has shown the effect of the undecided request.
func (d *Driver) Decide() { d.r.pendingUntil, d.r.divertsUntil = time.Time{}, time.Time{} }

// Voters returns the voters that a node lists for a majority, or nil. It checks a listing that is linearizable.
func (d *Driver) Voters(ctx context.Context, node string) []string {
	r, list := d.r, d.r.listForMajority
	if r.features.LinearizableList {
		list = r.list
	}
	listing, err := list(ctx, node)
	if err != nil {
		return nil
	}
	if r.features.LinearizableList && len(r.movable) > 0 {
		r.record(listing)
		r.violation = r.history.Check()
	}
	return listing.Listed.Voters
}

// ChecksListings reports whether Voters can reveal a violation.
func (d *Driver) ChecksListings() bool { return d.r.features.LinearizableList }

// Violation returns the violation that listings have shown so far, or nil.
func (d *Driver) Violation() error { return d.r.Violation() }

// Heal implements Installed. All else must be healed first.
func (d *Driver) Heal(ctx context.Context) nemesis.Outcome {
	r := d.r
	for _, until := range []*time.Time{&r.pendingUntil, &r.divertsUntil} {
		if !r.restoring && !until.IsZero() { // the request may have been queued behind a partition
			*until = time.Now().Add(PendingTime)
		}
	}
	err := r.restore(ctx)
	if err == nil {
		_, err = r.InState(context.WithoutCancel(ctx), r.movable, "running")
	}
	return nemesis.Outcome{Result: nemesis.ResultHealed, Members: &cluster.Members{Voters: r.config.Voters}}.Unless(err)
}

// History returns the requests so far. It has no disagreements, since their checker cannot see the script's partitions.
func (d *Driver) History() *membership.History {
	h := d.r.history
	h.Requests = slices.Clone(h.Requests)
	return &h
}

// listForMajority is like list for a system whose listings may be stale. A majority must confirm the voters.
func (a *adminClients) listForMajority(ctx context.Context, node string) (membership.Request, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	admin, _ := a.connect()
	defer admin.Close()
	request := membership.Request{Op: membership.List, Node: node, Invoke: a.now(), Result: membership.OK,
		Consistency: membership.Stale}
	voters, err := admin.Members(ctx, node, true)
	if err == nil && (len(voters) == 0 || len(nemesis.Without(voters, nemesis.IDs(a.nodes)...)) > 0) {
		err = errOtherVoters
	}
	request.Return, request.Listed = a.now(), &membership.Config{Voters: slices.Sorted(slices.Values(voters))}
	return request, err
}

// listAnyMajority returns the listing of a voter that a majority confirms, and whether there is one.
func (a *adminClients) listAnyMajority(ctx context.Context) (membership.Request, bool) {
	for _, node := range nemesis.IDs(a.nodes) {
		if listing, err := a.listForMajority(ctx, node); err == nil && listing.Listed.Contains(node) {
			return listing, true
		}
	}
	return membership.Request{}, false
}
