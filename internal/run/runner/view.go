package runner

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
)

// A laneView is the nemesis.View given to the fault in one lane. It remembers the leaders that it last reported before
// the fault claimed its targets, as evidence of which node the fault was aimed at; afterwards the fault itself may
// change the leader.
//
// A simulation can add nodes of its own. The view reports such a node as leader only if no other node leads, and only
// to a fault that targets the leader or a follower.
type laneView struct {
	nemesis.View // nil if the nodes do not report a leader
	nemesis.Observer
	*workloadControl // may be nil
	*watchLog

	cluster cluster.Cluster
	lane    string
	claims  *claims
	mu      sync.Mutex // a fault may call the view while it is active or being healed
	leaders []string
	chosen  bool // the fault has claimed its targets
	// standIn picks a node, reproducibly from the seed, to stand in for the leader if the nodes do not report leaders or
	// if the leader is a node that the simulation added. It is nil for a fault that must target the leader or a
	// follower.
	standIn *rand.Rand
	writer  *soleWriter // takes precedence over standIn for choosing targets; may be nil
}

var _ nemesis.Claims = (*laneView)(nil)

// newLaneView returns the view of one fault. world is the view that the World provides.
func newLaneView(world nemesis.View, c cluster.Cluster, lane string, claims *claims, f nemesis.Fault,
	p nemesis.Planned) *laneView {
	v := &laneView{View: world, cluster: c, lane: lane, claims: claims}
	if real, ok := world.(*realtime); ok {
		v.View, v.workloadControl = &shardView{realtime: real, turn: p.Choices()}, real.control
		v.writer = &real.writer
	}
	v.Observer, _ = v.View.(nemesis.Observer)
	if !cluster.TraitsOf(c).Leader {
		v.View = nil
	}
	if v.View == nil || f.Role == (nemesis.Role{}) {
		v.standIn = schedule.StandIns(p)
	}
	return v
}

// aimedAt returns the leaders that the fault saw when it chose its targets, and their shard if there are shards.
func (c *laneView) aimedAt() (leaders []string, shard string) {
	if view, ok := c.View.(*shardView); ok {
		shard = view.Shard()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leaders, shard
}

// Claim implements nemesis.Claims.
func (c *laneView) Claim(things ...nemesis.Resource) error {
	err := c.claims.acquire(c.lane, things)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chosen = c.chosen || err == nil && slices.ContainsFunc(things, func(r nemesis.Resource) bool { return r.Node != "" })
	return err
}

// IsClaimed implements reconfig.ExclusiveView.
func (c *laneView) IsClaimed(node string) bool {
	return c.claims.heldByOthers(c.lane, nemesis.Resource{Kind: nemesis.TheProcess, Node: node})
}

// Serving implements nemesis.Claims.
func (c *laneView) Serving() []string { return c.claims.serving() }

var _ reconfig.SharingView = (*laneView)(nil)

// SharedMembership implements reconfig.SharingView.
func (c *laneView) SharedMembership() *reconfig.Shared { return c.claims.membership }

// Leaders implements nemesis.View.
func (c *laneView) Leaders(ctx context.Context) []string {
	nodes := names(c.cluster)
	var all []string
	if c.View != nil {
		all = c.View.Leaders(ctx)
	}
	leaders := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return !slices.Contains(nodes, id) })
	if len(leaders) == 0 && c.standIn == nil && cluster.IsSequential(c.cluster) {
		leaders = all
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.chosen && c.View == nil && c.writer != nil {
		leaders = c.writer.leaders(time.Now(), len(nodes))
	}
	if !c.chosen {
		c.leaders = leaders
	}
	if len(leaders) == 0 && (c.View == nil || len(all) > 0) && c.standIn != nil {
		return []string{nodes[c.standIn.IntN(len(nodes))]}
	}
	return leaders
}

var _ nemesis.RunClock = (*laneView)(nil)

// Elapsed implements nemesis.RunClock. It returns 0 in a world whose view has no clock.
func (c *laneView) Elapsed() time.Duration {
	if world, ok := c.Observer.(interface{ Now() time.Duration }); ok {
		return world.Now()
	}
	return 0
}

// PauseStatus implements primitive.StatusPauser.
func (c *laneView) PauseStatus(ctx context.Context) (resume func()) {
	if world, can := c.Observer.(primitive.StatusPauser); can {
		return world.PauseStatus(ctx)
	}
	return func() {}
}
