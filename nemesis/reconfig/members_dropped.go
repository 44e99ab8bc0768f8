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
	awaited []membership.Request // the latest acknowledged changes, until a listing shows them or they are overdue
	dropped []string             // see Outcome.DroppedChanges
}

// expectListing requires that a listing shows the changes of an acknowledged request. It does not if an earlier request
// may still undo them, or if the system may acknowledge one before it has finished.
func (a *adminClients) expectListing(changes []membership.Request) {
	f := a.features
	a.awaited = slices.DeleteFunc(slices.Clone(changes), func(r membership.Request) bool {
		provisional := r.Op != membership.Remove && (!f.LinearizableList || f.Defers || f.JoinsOnStart)
		return provisional || r.Deferred || a.mayStillChange()
	})
}

// awaitsListing reports whether a change was acknowledged, and may still show.
func (k *acknowledgments) awaitsListing(c change) bool {
	return slices.ContainsFunc(k.awaited, func(r membership.Request) bool { return c == change{r.Op, r.Member} })
}

// compareAcknowledged forgets the awaited changes that a listing shows, and records those as dropped that are overdue.
func (a *adminClients) compareAcknowledged(listing membership.Request) {
	a.awaited = slices.DeleteFunc(a.awaited, func(r membership.Request) bool {
		votes := r.Op == membership.Add || r.Op == membership.Promote
		if slices.Contains(listing.Listed.Voters, r.Member) == votes {
			return true
		}
		waited := listing.Invoke - r.Return
		overdue := waited > PendingTime+a.failover
		if overdue {
			a.dropped = append(a.dropped, fmt.Sprintf("%s acknowledged the request to %s %s, but %v later %s listed the "+
				"members %v", r.Node, r.Op, r.Member, waited.Round(time.Second), listing.Node, listing.Listed.Voters))
		}
		return overdue
	})
}
