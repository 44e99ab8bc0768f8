package nemesis

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"coup/cluster"
)

// This file has the stages of the condition HeldRequest.

// holdRequests holds requests of clients, and resets their senders, who then retry or give up. A restart would close
// the connections to the target.
func (c *steering) holdRequests(ctx context.Context) error {
	s, receivers := c.scene, append([]string{c.target}, c.others...)
	if c.set.has(Restarted) {
		receivers = c.others
	}
	if slices.Contains(receivers, s.Leader) {
		receivers = append([]string{s.Leader}, Without(receivers, s.Leader)...)
	}
	links := towards([]string{cluster.Clients}, receivers[:min(3, len(receivers))])
	if c.holdsPeers && slices.Contains(receivers, s.Leader) {
		links = append(links, towards(IDs(s.Cluster), []string{s.Leader})...)
	}
	if c.holdsPeers && s.Leader == c.target && !c.set.has(Restarted) {
		// If both directions of a connection were held, no socket would be left to receive anything.
		reversed := c.others[:len(c.others)/2]
		links = append(minus(links, towards(reversed, []string{c.target})), towards([]string{c.target}, reversed)...)
	} else if c.holdsPeers && s.Leader == c.target {
		links = append(links, towards([]string{c.target}, c.others)...)
	}
	if len(links) == 0 {
		return nil
	}
	var traps []cluster.Trap
	for _, l := range links {
		traps = append(traps, cluster.Trap{Action: cluster.Hold, Link: l, Most: 2, ResetSender: true})
	}
	if err := c.setTraps(ctx, SteeringActor, c.target, traps); err != nil {
		return err
	}
	// Later catches may be status requests.
	c.requests = slices.DeleteFunc(slices.Clone(c.traps.catches), func(c cluster.Catch) bool { return !ofClients(c.Link) })
	return nil
}

// interruptTransfer lets the lagging target begin to catch up, holds the first large message to it, and partitions it
// again. That message is the snapshot if the target needs one.
func (c *steering) interruptTransfer() []stage {
	var before int
	reconnect := func(ctx context.Context) error {
		if c.traps == nil {
			return nil
		}
		from := cmp.Or(c.watcher.Watch().leader(0, c.target), c.connected()[0])
		traps := []cluster.Trap{{Action: cluster.Hold, Link: cluster.Link{From: from, To: c.target}, Most: 1,
			MinSize: bulkSize, ResetSender: true}}
		if err := errors.Join(c.traps.look(ctx), c.traps.network.SetTraps(ctx, traps)); err != nil {
			return err
		}
		before, c.lags = len(c.traps.catches), false
		return c.cut(ctx)
	}
	caught := func(ctx context.Context, w Watch) bool {
		return c.traps == nil || w.caughtUp(c.target, c.began) || c.traps.look(ctx) != nil ||
			slices.ContainsFunc(c.traps.catches[min(before, len(c.traps.catches)):],
				func(catch cluster.Catch) bool { return catch.To == c.target && !ofClients(catch.Link) })
	}
	return []stage{{do: reconnect, until: caught, limit: rejoinWait}, c.fallBehind(1)}
}

// heldRequest returns the evidence that a request can still arrive although its sender has given up, or "".
func (c *steering) heldRequest() string {
	for _, now := range c.record.Catches {
		same := func(was cluster.Catch) bool { return was.Connection == now.Connection }
		if now.Withheld > 0 && now.SenderGone && !now.ReceiverGone && slices.ContainsFunc(c.requests, same) {
			return "a client had given up on a request that was still on its way to " + now.To
		}
	}
	return ""
}

func (c *steering) release() stage {
	return stage{limit: reactionTime, do: func(ctx context.Context) error {
		if c.traps != nil {
			c.releaseTraps(ctx)
		}
		return nil
	}}
}
