package proof

import "coup/nemesis"

// reconfigured checks that the recorded requests of concurrent-reconfig show what the fault claims.
func (j *judge) reconfigured() {
	if j.name() != nemesis.ConcurrentReconfig {
		return
	}
	if j.Membership == nil {
		j.lack("no membership request was recorded")
		return
	}
	switch stats := j.Membership.Stats(); {
	case stats.OK == 0:
		j.contradict("no membership change was acknowledged")
	case stats.Overlapping == 0:
		j.contradict("no two membership changes overlapped")
	case stats.Interrupted == 0:
		j.contradict("the leader never failed while a membership change was in flight")
	}
}
