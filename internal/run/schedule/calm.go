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

	// expected is the result of expectedServices, which all calms of a run share.
	expected map[string]service
	patience time.Duration // the time after which the checkers have judged a missing service
}

// anyNode stands for the cluster as a whole.
const anyNode = ""

// expectedServices returns what the nodes and anyNode have served in the warm-up. A service of only one node may depend
// on its role, so it is not expected of that node.
func expectedServices(warmUp map[string]service, oneServer bool) map[string]service {
	var some, several service
	for _, served := range warmUp {
		some, several = some|served, several|some&served
	}
	expected := map[string]service{}
	for node, served := range warmUp {
		if !oneServer {
			expected[node] = served & several
		}
	}
	expected[anyNode] = some
	return expected
}

// newCalm returns the calm after a round, given the progress just before it.
func newCalm(before progress, servers map[string]service) calm {
	c := calm{active: before.writes > 0, caughtUp: before.caughtUp}
	for node := range servers {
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
			if since.served[node] == 0 {
				return false
			}
		}
		if since.writes == 0 || c.caughtUp && !since.caughtUp {
			return false
		}
		c.healthy = now
	}
	return !c.active || now >= c.healthy+calmReadTime && !c.awaitsService(since, now)
}

// awaitsService reports whether an expected service has been missing since the round. A correct node may give one up,
// such as after its shards have moved, so a run waits for the checkers only once for each.
func (c *calm) awaitsService(since progress, now time.Duration) bool {
	served := map[string]service{}
	for node, kinds := range since.served {
		served[node] |= kinds
		served[anyNode] |= kinds
	}
	for node, kinds := range served {
		if c.expected[node]&^kinds == 0 {
			continue
		}
		if now < c.healthy+c.patience {
			return true
		}
		c.expected[node] &= kinds
	}
	return false
}
