package schedule

import (
	"maps"
	"time"

	"coup/history"
)

// calmReadTime is how long clients get to read from the victims of a round, once all have recovered.
const calmReadTime = 500 * time.Millisecond

// A calm keeps faults away after a round until the cluster is as healthy as it was before. It has no limit: another
// fault could repair a stuck node, or excuse it, whereas the checks at the end of the run report it. The zero calm is
// over.
type calm struct {
	active   bool
	caughtUp bool          // the nodes had caught up before the round
	servers  []string      // those that served then, side by side
	common   service       // what each server did in the warm-up, so that it depends on no role
	healthy  time.Duration // when all of that held again; 0 until then

	expected map[request]bool // is shared by all calms of a run
	patience time.Duration    // the time after which the checkers have judged a refused request
}

// expectedRequests returns the requests that were accepted in the warm-up. If only one node accepted a type, it may
// depend on a role, and is expected of the cluster but not of that node.
func expectedRequests(warmUp progress) map[request]bool {
	all, nodes := map[request]bool{}, map[history.F]int{}
	for r, accepted := range warmUp.accepted {
		if all[r] = accepted; accepted && r.node != "" {
			nodes[r.f]++
		}
	}
	maps.DeleteFunc(all, func(r request, accepted bool) bool { return !accepted || r.node != "" && nodes[r.f] < 2 })
	return all
}

// newCalm returns the calm after a round, given the progress just before it.
func newCalm(before progress, servers map[string]service) calm {
	c := calm{active: before.writes > 0, caughtUp: before.caughtUp, common: reads | changes}
	for node, served := range servers {
		c.common &= served
		if before.served[node] != 0 {
			c.servers = append(c.servers, node)
		}
	}
	return c
}

// over reports whether the calm has ended, given the progress since the round.
func (c *calm) over(since progress, now time.Duration) bool {
	if c.active && c.healthy == 0 {
		for _, node := range c.servers {
			if served := since.served[node]; served == 0 || served&c.common != c.common {
				return false
			}
		}
		if since.writes == 0 || c.caughtUp && !since.caughtUp {
			return false
		}
		c.healthy = now
	}
	return !c.active || now >= c.healthy+calmReadTime && !c.awaitsRequest(since, now)
}

// awaitsRequest reports whether an expected request has only been refused since the round. A correct node may do that
// for good, such as after its shards have moved, so a run waits for the checkers only once for each request.
func (c *calm) awaitsRequest(since progress, now time.Duration) bool {
	for r := range c.expected {
		if accepted, sent := since.accepted[r]; sent && !accepted {
			if now < c.healthy+c.patience {
				return true
			}
			delete(c.expected, r)
		}
	}
	return false
}
