package proof

import "coup/nemesis"

// reconfigured checks that the recorded requests of concurrent-reconfig show what the fault claims.
func (v *verifier) reconfigured() {
	if v.name() != nemesis.ConcurrentReconfig {
		return
	}
	if v.Membership == nil {
		v.missing("no membership request was recorded")
		return
	}
	switch stats := v.Membership.Stats(); {
	case stats.OK == 0:
		v.contradict("no membership change was acknowledged")
	case stats.Overlapping == 0:
		v.contradict("no two membership changes overlapped")
	case stats.Interrupted == 0:
		v.contradict("the leader never failed while a membership change was in flight")
	}
}
