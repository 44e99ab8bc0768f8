package proof

import (
	"slices"

	"coup/nemesis"
)

// reconfigured checks that the recorded requests of concurrent-reconfig show what the fault claims.
func (v *verifier) reconfigured() {
	if !v.fault().Races {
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

// quorumChanged checks that the nodes that served after a membership change could not have served before it, and that
// no other node could reach them.
func (v *verifier) quorumChanged() {
	q := v.Quorum
	if q == nil {
		return
	}
	isMajority := func(of []string) bool { return 2*len(nemesis.Without(of, q.Connected...)) < len(of) }
	if !isMajority(q.Voters) || isMajority(q.Before) {
		v.contradict("%v should be a majority of the voters %v, but not of %v", q.Connected, q.Voters, q.Before)
	}
	for _, p := range q.Probes {
		if p.Received > 0 && !(slices.Contains(q.Connected, p.Link.From) && slices.Contains(q.Connected, p.Link.To)) {
			v.contradict("only %v should have been connected, but %d datagrams passed %s", q.Connected, p.Received, p.Link)
			return
		}
	}
}
