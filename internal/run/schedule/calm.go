package schedule

import "time"

// calmReadTime is how long clients get to read from the victims of a round, once all have recovered.
const calmReadTime = 500 * time.Millisecond

// A calm keeps faults away after a round until the cluster is as healthy as it was before. It has no limit: another
// fault could repair a stuck node, or excuse it, whereas the checks at the end of the run report it. The zero calm is
// over.
type calm struct {
	active   bool
	caughtUp bool          // the nodes had caught up before the round
	servers  []string      // those that served then, side by side
	healthy  time.Duration // when all of that held again; 0 until then
}

// newCalm returns the calm after a round, given the progress just before it.
func newCalm(before progress, servers map[string]bool) calm {
	c := calm{active: before.writes > 0, caughtUp: before.caughtUp}
	for node := range servers {
		if before.served[node] {
			c.servers = append(c.servers, node)
		}
	}
	return c
}

// over reports whether the calm has ended, given the progress since the round.
func (c *calm) over(since progress, now time.Duration) bool {
	if c.active && c.healthy == 0 {
		for _, node := range c.servers {
			if !since.served[node] {
				return false
			}
		}
		if since.writes == 0 || c.caughtUp && !since.caughtUp {
			return false
		}
		c.healthy = now
	}
	return !c.active || now >= c.healthy+calmReadTime
}
