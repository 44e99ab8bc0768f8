package reconfig

import (
	"fmt"
	"slices"
	"time"

	"coup/history/membership"
)

// acknowledgments finds the changes that a system has acknowledged, but dropped. The membership checker cannot if only
// a majority lists the members, or if the change shows before all voters have denied it for staleTime.
type acknowledgments struct {
	awaited *membership.Request // the latest acknowledged change, until a listing shows it or it is overdue
	dropped []string            // see Outcome.DroppedChanges
}

// expectListing requires that a listing shows an acknowledged change. It does not if an earlier request may still undo
// the change, or if the system may acknowledge an addition before the node votes.
func (a *adminClients) expectListing(request membership.Request) {
	f := a.features
	provisional := request.Op != membership.Remove && (!f.LinearizableList || f.Defers || f.JoinsOnStart)
	if a.awaited = nil; !provisional && !a.mayStillChange() {
		a.awaited = &request
	}
}

// awaitsListing reports whether a change must not be sent again yet, because that would hide that it was dropped.
func (k *acknowledgments) awaitsListing(c change) bool {
	return k.awaited != nil && c == change{k.awaited.Op, k.awaited.Member}
}

// compareAcknowledged forgets the awaited change if a listing shows it, and records it as dropped if it is overdue.
func (a *adminClients) compareAcknowledged(listing membership.Request) {
	r := a.awaited
	if r == nil {
		return
	}
	votes := r.Op == membership.Add || r.Op == membership.Promote
	if slices.Contains(listing.Listed.Voters, r.Member) == votes {
		a.awaited = nil
	} else if waited := listing.Invoke - r.Return; waited > PendingTime+a.failover {
		a.dropped = append(a.dropped, fmt.Sprintf("%s acknowledged the request to %s %s, but %v later %s listed the "+
			"members %v", r.Node, r.Op, r.Member, waited.Round(time.Second), listing.Node, listing.Listed.Voters))
		a.awaited = nil
	}
}
