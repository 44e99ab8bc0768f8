package runner

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"coup/checker/progress"
	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// claims records which resources each active fault uses, so that faults in different lanes do not interfere. A fault is
// identified by its lane. It is safe for concurrent use.
//
// Failed claims are queued: until a waiting fault succeeds or gives up, no later fault gets any of the resources it
// asked for. Otherwise a fault that needs all nodes could starve while other faults take one node each.
type claims struct {
	members    []string         // the initial nodes
	membership *reconfig.Shared // shared by the runs on one cluster

	mu      sync.Mutex
	held    map[string][]nemesis.Resource // by lane
	waiting []pendingClaim                // oldest first
	healthy []string                      // the nodes that must serve despite the active faults; nil if that is not certain
}

// A pendingClaim is a failed claim that is waiting for its turn.
type pendingClaim struct {
	lane   string
	things []nemesis.Resource
}

func newClaims(members []string) *claims {
	return &claims{members: slices.Clone(members), held: map[string][]nemesis.Resource{},
		healthy: progress.Serving(members, nil), membership: new(reconfig.Shared)}
}

// acquire claims additional resources for a lane. On a conflict it queues the claim and returns an error that names the
// other lane.
func (c *claims) acquire(lane string, things []nemesis.Resource) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	turn := slices.IndexFunc(c.waiting, func(w pendingClaim) bool { return w.lane == lane })
	err := c.taken(lane, things, turn)
	switch {
	case err == nil:
		c.held[lane] = append(c.held[lane], things...)
		c.waiting = slices.DeleteFunc(c.waiting, func(w pendingClaim) bool { return w.lane == lane })
	case turn < 0:
		c.waiting = append(c.waiting, pendingClaim{lane, things})
	default:
		c.waiting[turn].things = things
	}
	return err
}

// taken returns an error if another lane holds one of the resources or is queued for it ahead of turn, which is the
// lane's index in c.waiting or -1.
func (c *claims) taken(lane string, things []nemesis.Resource, turn int) error {
	for _, thing := range things {
		for _, other := range slices.Sorted(maps.Keys(c.held)) {
			if other != lane && slices.ContainsFunc(c.held[other], func(t nemesis.Resource) bool { return c.clash(t, thing) }) {
				return fmt.Errorf("%s: a fault of %s uses it", thing, other)
			}
		}
		for i, w := range c.waiting {
			if (turn < 0 || i < turn) && slices.ContainsFunc(w.things,
				func(t nemesis.Resource) bool { return c.clash(t, thing) }) {
				return fmt.Errorf("%s: a fault of %s is waiting for it", thing, w.lane)
			}
		}
	}
	return nil
}

// heldByOthers reports whether another lane holds a resource.
func (c *claims) heldByOthers(lane string, thing nemesis.Resource) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	const first = 0 // the lanes that only wait for it do not count
	return c.taken(lane, []nemesis.Resource{thing}, first) != nil
}

// clash reports whether two resources conflict, so that different lanes cannot hold them at the same time.
func (c *claims) clash(a, b nemesis.Resource) bool {
	a, b = c.canonical(a), c.canonical(b)
	return a == b || a.Kind == nemesis.Everything || b.Kind == nemesis.Everything
}

// canonical maps the resources of nodes that were added later to Newcomers, which are claimed together.
func (c *claims) canonical(t nemesis.Resource) nemesis.Resource {
	if t.Node != "" && !slices.Contains(c.members, t.Node) {
		return nemesis.Resource{Kind: nemesis.Newcomers}
	}
	return t
}

// release frees all resources of a lane. A pending claim of the lane keeps its place in the queue.
func (c *claims) release(lane string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.held, lane)
}

// giveUp removes a lane's pending claim from the queue.
func (c *claims) giveUp(lane string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = slices.DeleteFunc(c.waiting, func(w pendingClaim) bool { return w.lane == lane })
}

// setServing records the nodes that must serve despite the active faults.
func (c *claims) setServing(nodes []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.healthy = nodes
}

// serving implements nemesis.Claims for all lanes.
func (c *claims) serving() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.healthy)
}
