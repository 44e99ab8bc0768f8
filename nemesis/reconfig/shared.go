package reconfig

import (
	"sync/atomic"
	"time"

	"coup/nemesis"
)

// Shared holds what the membership faults of one cluster pass on to each other. The zero value is ready for use.
type Shared struct {
	// stragglersUntil is the time until which the requests of a healed fault may still take effect. They cannot change
	// the original members, but could undo a change of the next fault.
	stragglersUntil atomic.Pointer[time.Time]
	removes         atomic.Bool // the system has acknowledged a removal
	learnersKeepUp  atomic.Bool // a learner has caught up
	learnersLag     atomic.Bool // the first learner did not
}

// A SharingView is a View whose faults have one [Shared]. Without one, a fault waits for its own requests.
type SharingView interface{ SharedMembership() *Shared }

func sharedIn(s *nemesis.Scene) *Shared {
	if v, shares := s.View.(SharingView); shares {
		return v.SharedMembership()
	}
	return new(Shared)
}
