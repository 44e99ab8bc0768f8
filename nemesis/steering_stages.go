package nemesis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/history"
)

// This file has the stages that cause, observe and end each condition of a combination.

const (
	// lagWait, plus a failover, bounds the wait for the writes that a lagging node is to miss.
	lagWait = 2 * time.Second
	// responseWait bounds the wait for a node that restarts. Some respond only once they have reached their peers.
	responseWait = 1500 * time.Millisecond
	// reactionTime is how long the nodes get to act on the end of a condition that has no visible result.
	reactionTime = 200 * time.Millisecond
)

// conditionStates holds what the stages of a combination have done and seen.
type conditionStates struct {
	partition *roundCut      // nil if no link is cut
	lags      bool           // the target is cut off
	laggingAt time.Duration  // since when
	courts    bool           // the target reaches some voters nevertheless, but no leader
	straggler string         // another node that is cut off, until the target leads
	election  []cluster.Link // the links that are cut for the election
	former    string         // the leader before the election
	electedAt Watch          // as of the start of the election

	snapshot string // the evidence for one

	victim      string // the node to kill; empty until the first kill
	leaveVictim func() // leaves the gate of its process
	restarted   string // the evidence for that

	requests []cluster.Catch // the operations of clients among the catches

	calls     *roundMaintenance // nil until they begin
	callsPeak time.Duration     // the peak by the clock of the calls
}

// peak records the conditions that hold. Whether a maintenance call succeeds is known only later.
func (c *steering) peak(ctx context.Context) error {
	w, r := c.watcher.Watch(), &c.record
	r.Peak = w.Now
	if c.partition != nil {
		r.Links, r.Probes = c.partition.links, c.partition.Install.Probes
	}
	if c.traps != nil && c.traps.look(ctx) == nil {
		r.Catches = c.traps.catches
	}
	if c.calls != nil {
		c.callsPeak = c.calls.now()
	}
	r.Observed = observe(r.Observed, Lagging, c.lag(w))
	r.Observed = observe(r.Observed, Restarted, c.restarted)
	r.Observed = observe(r.Observed, Snapshotted, c.snapshot)
	r.Observed = observe(r.Observed, MidElection, c.leaderless(w))
	r.Observed = observe(r.Observed, HeldRequest, c.heldRequest())
	r.Observed = observe(r.Observed, Reconfigured, c.reconfigured())
	return nil
}

// cut makes the partition that the lag and the election need now.
func (c *steering) cut(ctx context.Context) (err error) {
	nodes, links := IDs(c.scene.Cluster), slices.Clone(c.election)
	if c.lags && !c.courts {
		links = append(links, minus(isolated(nodes, []string{c.target}), links)...)
	}
	if c.straggler != "" {
		links = append(links, minus(isolated(nodes, []string{c.straggler}), links)...)
	}
	for _, node := range nodes {
		if node == c.target && c.lags || node == c.former || node == c.straggler {
			_, extended := extendToServices(c.scene.Cluster, []string{node}, links)
			links = append(links, minus(extended, links)...)
		}
	}
	// Cut before restoring, so that a newly isolated node never communicates with one that is being reconnected.
	previous := c.partition
	if c.partition = nil; len(links) > 0 {
		alone := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool {
			return len(minus(isolated(nodes, []string{node}), links)) > 0
		})
		c.partition = c.cutLinks(ctx, SteeringActor, alone, links)
	}
	if previous != nil {
		c.restoreLinks(ctx, previous)
	}
	if c.partition == nil {
		return nil
	}
	<-c.partition.proven
	return c.partition.err
}

// fallBehind partitions the target until it has missed that many writes.
func (c *steering) fallBehind(writes int) stage {
	return stage{writes: true, limit: lagWait + c.failover(),
		do: func(ctx context.Context) error {
			// The straggler must leave a quorum, even without the leader that the target is going to replace.
			if c.lags = true; c.promotes() && len(c.others) >= 4 && !c.set.has(Reconfigured) {
				c.straggler = Without(c.others, c.scene.Leader)[0]
			}
			return c.cut(ctx)
		},
		until: func(_ context.Context, w Watch) bool {
			c.laggingAt = c.began.Now
			return c.lag(w) != "" && w.Writes-c.began.Writes >= writes
		}}
}

// lag returns the evidence that the target lags, or "".
func (c *steering) lag(w Watch) string {
	wrote := func(n WatchedNode) bool { return n.ID != c.target && n.Wrote > c.laggingAt }
	switch own := w.node(c.target).Applied; {
	case !c.lags || !slices.ContainsFunc(w.Nodes, wrote) || own > 0 && own >= w.applied():
		return ""
	case own > 0:
		return fmt.Sprintf("%s had applied %d of %d entries", c.target, own, w.applied())
	}
	return c.target + " was partitioned while other nodes acknowledged writes"
}

// rejoin ends the target's lag. An election may still keep it from catching up.
func (c *steering) rejoin() stage {
	return stage{do: func(ctx context.Context) error {
		c.lags = false
		return c.cut(ctx)
	}}
}

// awaitCatchUp waits until the target has caught up. If early is set, the first sign that it does so is enough.
func (c *steering) awaitCatchUp(early bool) stage {
	watch := snapshotWatch{node: c.target, counts: ShowsSnapshot, left: 1}
	return stage{limit: rejoinWait + c.failover(), until: func(ctx context.Context, w Watch) bool {
		n := w.node(c.target)
		if early && c.set.has(Snapshotted) {
			watch.poll(ctx, c.scene.Cluster.(crashpoint.Cluster))
		}
		return w.caughtUp(c.target, c.began) || early && (watch.left <= 0 || n.Asked > c.began.Now && n.Leader != "" &&
			n.Role != RoleLeader)
	}}
}

// relay reconnects the straggler, which then has to catch up from a leader that has only just caught up itself.
func (c *steering) relay() stage {
	var node string
	return stage{limit: rejoinWait + c.failover(),
		do: func(ctx context.Context) error {
			if node, c.straggler = c.straggler, ""; node == "" {
				return nil
			}
			c.election = isolated(IDs(c.scene.Cluster), []string{c.former})
			return c.cut(ctx)
		},
		until: func(_ context.Context, w Watch) bool { return node == "" || w.caughtUp(node, c.began) }}
}

// awaitSnapshot waits until the target has made a snapshot. If the target lags, it waits for the node that will have
// to bring it up to date.
func (c *steering) awaitSnapshot() stage {
	watch := snapshotWatch{counts: ShowsSnapshot, left: 1}
	return stage{writes: true, limit: snapshotWait, until: func(ctx context.Context, w Watch) bool {
		if watch.node == "" {
			if watch.node = c.target; c.lags {
				watch.node, watch.left = cmp.Or(w.leader(0, c.target), c.connected()[0]), c.snapshots
			}
		}
		if watch.poll(ctx, c.scene.Cluster.(crashpoint.Cluster)); watch.call != "" {
			c.snapshot = fmt.Sprintf("%s had made a snapshot or compacted its log (`%s`)", watch.node, watch.call)
		}
		return watch.left <= 0
	}}
}

// connected returns the voters other than the target that are not cut off for the whole combination.
func (c *steering) connected() []string { return Without(c.others, c.straggler, c.record.Removed) }

func (c *steering) kill(ctx context.Context) error {
	if c.victim = c.target; c.killsPeer() {
		// The peer should be the one that brings the target up to date later.
		leader := cmp.Or(c.watcher.Watch().leader(0, c.target), c.connected()[0])
		if c.victim = leader; c.set.has(MidElection) {
			c.victim = Without(c.connected(), cmp.Or(c.former, leader))[0]
		}
	}
	if c.processes[c.victim] == nil { // a simulation has added it
		c.victim = c.target
	}
	c.leaveVictim = c.processes[c.victim].claim()
	ctx, cancel := c.By.Healing(ctx) // the wait for another actor does not count
	defer cancel()
	a := c.begin(SteeringActor, "kill-node", c.victim)
	err := c.killNode(ctx, a)
	if err == nil && c.record.Killed == nil {
		c.record.Killed = a.Install.Processes
	}
	return err
}

// restart restarts the victim. If that fails, it skips all other stages: the exit is reported as such, and healing
// tries again.
func (c *steering) restart(awaitResponse bool) stage {
	s := stage{do: func(ctx context.Context) error {
		defer c.leaveVictim()
		if !c.restartNode(ctx, c.victim) {
			c.stages = nil
		} else {
			c.restarted = c.victim + " had just restarted"
		}
		return nil
	}}
	if awaitResponse {
		s.limit, s.until = responseWait, func(_ context.Context, w Watch) bool {
			n := w.node(c.victim)
			return n.Responded && n.Asked >= c.began.Now
		}
	}
	return s
}

// maintain repeats the operation on the target, or wherever it can run, and waits for the first call to begin.
func (c *steering) maintain() stage {
	return stage{limit: responseWait,
		do: func(ctx context.Context) error {
			c.calls = c.startMaintenance(ctx, SteeringActor, c.scene, c.options.operation(c.set.Operation), c.target)
			return nil
		},
		until: func(context.Context, Watch) bool { return c.calls.accepted() }}
}

func (c *steering) stopMaintenance() {
	if c.calls != nil {
		c.calls.stop()
	}
}

// maintainedAtPeak returns the evidence that the operation ran while the other conditions held, or "". No call begins
// before they do.
func (c *steering) maintainedAtPeak() string {
	for _, call := range c.calls.action.Install.Maintenance {
		if call.Outcome == history.OK && !call.NoEffect && c.record.Peak > 0 && call.Start <= c.callsPeak {
			return call.Node + " was running " + c.set.Operation
		}
	}
	return ""
}
