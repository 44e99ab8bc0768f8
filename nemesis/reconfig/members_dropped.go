package reconfig

import (
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

// An acknowledgment is a membership change that the system has acknowledged. It is not sent again before it is due,
// because a repetition would hide that it was dropped.
type acknowledgment struct {
	request membership.Request
	due     time.Time
}

// expectListing requires that a listing shows an acknowledged change. It does not if an earlier command may still undo
// the change, or if the system may acknowledge an addition before the node votes.
func (r *activeChange) expectListing(request membership.Request) {
	features := Features(r.Cluster)
	provisional := request.Op == membership.Add && (!features.LinearizableList || features.Defers || features.JoinsOnStart)
	if !provisional && time.Now().After(r.pending) {
		r.acknowledged = &acknowledgment{request, time.Now().Add(PendingTime + cluster.TraitsOf(r.Cluster).Failover)}
	}
}

// awaitsListing compares the acknowledged change with r.members, which were requested at a time. It reports whether
// that change is the wanted one, and may still show. Otherwise it forgets the change, or records it as dropped.
func (r *activeChange) awaitsListing(id string, member bool, listed time.Time) bool {
	a := r.acknowledged
	if a == nil {
		return false
	}
	adds := a.request.Op == membership.Add
	switch {
	case slices.Contains(r.members, a.request.Member) == adds:
	case listed.After(a.due):
		r.dropped = append(r.dropped, fmt.Sprintf("%s acknowledged the request to %s %s, but %v later %s listed the "+
			"members %v", a.request.Node, a.request.Op, a.request.Member,
			(r.scene.Elapsed()-a.request.Return).Round(time.Second), r.lister, r.members))
	case a.request.Member == id && adds == member:
		return true
	}
	r.acknowledged = nil
	return false
}

// withDropped moves the dropped changes into an outcome.
func (r *activeChange) withDropped(o nemesis.Outcome) nemesis.Outcome {
	o.DroppedChanges = append(o.DroppedChanges, r.dropped...)
	r.dropped = nil
	return o
}
