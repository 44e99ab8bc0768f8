package reconfig

import (
	"slices"
	"time"

	"coup/history/membership"
	"coup/nemesis"
)

// PendingTime is how long a request with an unknown outcome may still take effect.
const PendingTime = 5 * time.Second

// StragglerWait returns how long a fault must wait before it changes the members.
func StragglerWait(s *nemesis.Scene) time.Duration {
	if until := sharedIn(s).stragglersUntil.Load(); until != nil {
		return max(0, time.Until(*until))
	}
	return 0
}

// notePending notes that changes have ended with an unknown outcome. The caller holds a.mu.
func (a *adminClients) notePending(changes []change) {
	a.pendingUntil = time.Now().Add(PendingTime)
	if slices.ContainsFunc(changes, a.diverts) {
		a.divertsUntil = a.pendingUntil
	}
}

// diverts reports whether a change could alter the original members if it took effect after their restoration. With
// learners, an addition may begin by demoting its node.
func (a *adminClients) diverts(c change) bool {
	restoring := membership.Remove
	if a.history.Initial.Contains(c.member) {
		restoring = membership.Add
	}
	return c.op != restoring || a.features.Learners || a.stopsWhenRemoved()
}

func (a *adminClients) mayStillChange() bool { return time.Now().Before(a.pendingUntil) }

// extendPending allows for a request that was queued behind a failure, which was healed at the given time.
func (a *adminClients) extendPending(healed time.Time) {
	for _, until := range []*time.Time{&a.pendingUntil, &a.divertsUntil} {
		if time.Now().Before(*until) && until.Before(healed.Add(PendingTime)) {
			*until = healed.Add(PendingTime)
		}
	}
}

// leaveStragglers leaves it to the next fault to wait for the requests that cannot alter the original members.
func (r *reconfiguration) leaveStragglers() {
	if _, shares := r.scene.View.(SharingView); shares && r.mayStillChange() {
		r.shared.stragglersUntil.Store(new(r.pendingUntil))
		r.pendingUntil = r.divertsUntil
	}
}
