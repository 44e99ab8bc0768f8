package packet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"coup/cluster"
	"coup/internal/process"
)

// endOf returns the end of a link at which a disturbance is applied.
func endOf(d cluster.Disturbance) end {
	switch d {
	case cluster.Duplicate, cluster.Delay, cluster.Reorder:
		return sender
	}
	return receiver
}

// Degrades implements cluster.Degrader.
func (n *Network) Degrades(ctx context.Context, d cluster.Disturbance) error {
	for _, m := range n.members(false) {
		features, err := m.Features(ctx)
		if err != nil {
			return err
		}
		return Offers(features, d)
	}
	return errors.New("there is no node to query")
}

// Degrade implements cluster.Degrader. If it fails partway, it undoes its changes.
func (n *Network) Degrade(ctx context.Context, links []cluster.Link, d cluster.Degradation) error {
	return n.begin(ctx, "degrade", links, d)
}

// Repair implements cluster.Degrader. If it fails partway, the links that it has repaired stay repaired.
func (n *Network) Repair(ctx context.Context, links []cluster.Link, d cluster.Disturbance) error {
	return n.end(ctx, "repair", links, d)
}

func calmAction(d cluster.Disturbance) action {
	return func(e Endpoint, ctx context.Context, peers []Peer) error { return e.Calm(ctx, peers, d) }
}

// connect establishes a long-lived connection over each path of the links.
func (n *Network) connect(ctx context.Context, links []cluster.Link) error {
	members := n.members(false)
	ways, _, err := n.paths(members, n.liveLinks(links))
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, w := range ways {
		group.Go(func() error { return members[w.From].Connect(ctx, w.to) })
	}
	return group.Wait()
}

const (
	// volley is the number of datagrams in a burst. A receiver's socket buffer holds twice as many.
	volley = 100
	// limitTime is how long a rate limit is measured.
	limitTime = time.Second
	// delayPatience is how long to wait for a datagram on a delayed link.
	delayPatience = time.Second
)

// Measure implements cluster.Degrader. Each receiver gets datagrams from one sender at a time, so that no socket
// overflows and corrupted headers can be attributed to one link. Measurements that need few datagrams run on all links
// concurrently.
func (n *Network) Measure(ctx context.Context, links []cluster.Link, d cluster.Disturbance,
	datagrams int) ([]cluster.Measurement, error) {
	members := n.members(false)
	ways, _, err := n.paths(members, links)
	if err != nil {
		return nil, err
	}
	found := make([]cluster.Measurement, len(ways))
	into := map[string][]int{}
	for i, w := range ways {
		lane := w.To
		if d == cluster.Limit || d == cluster.Silence || d == cluster.Refuse {
			lane = w.String() + w.to.String()
		}
		into[lane] = append(into[lane], i)
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, lane := range into {
		group.Go(func() (err error) {
			for _, i := range lane {
				if d == cluster.Silence || d == cluster.Refuse {
					found[i], err = probeConnections(ctx, members, ways[i])
				} else {
					found[i], err = n.measure(ctx, members, ways[i], d, datagrams)
				}
				if err != nil {
					return fmt.Errorf("measure %s: %w", ways[i].Link, err)
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return found, nil
}

func (n *Network) measure(ctx context.Context, members map[string]Member, w linkPath, d cluster.Disturbance,
	datagrams int) (cluster.Measurement, error) {
	from, to := members[w.From], members[w.To]
	m := cluster.Measurement{Link: w.Link, By: w.address(to), Sent: datagrams}
	damagedBefore := 0
	if d == cluster.Corrupt {
		var err error
		if damagedBefore, err = to.Damaged(ctx); err != nil {
			return m, err
		}
	}
	nonces := n.nonces(datagrams)
	size, rest := volley, time.Duration(0)
	if d == cluster.Limit {
		size = max(1, datagrams/50)
		rest = limitTime * time.Duration(size) / time.Duration(datagrams)
	}
	begun := time.Now()
	for i, some := range slices.Collect(slices.Chunk(nonces, size)) {
		// Schedule bursts relative to the start, not to the previous burst, so that a busy machine catches up.
		if err := process.Sleep(ctx, time.Until(begun.Add(time.Duration(i)*rest))); err != nil {
			return m, err
		}
		if err := from.Send(ctx, w.to, some); err != nil {
			return m, err
		}
		if rest == 0 {
			if _, err := to.Received(ctx, some, 0); err != nil {
				return m, err
			}
		}
	}
	m.Took = time.Since(begun)
	var wait time.Duration
	if d == cluster.Delay || d == cluster.Reorder {
		wait = delayPatience
	}
	arrived, err := to.Received(ctx, nonces, wait)
	if err != nil {
		return m, err
	}
	m.Received, m.Twice, m.Late, m.Delay = arrived.Count, arrived.Twice, arrived.Late, arrived.Delay
	if d == cluster.Corrupt {
		damaged, err := to.Damaged(ctx)
		if err != nil {
			return m, err
		}
		m.Damaged = damaged - damagedBefore
	}
	return m, nil
}

// probeConnections tests the long-lived connection and a new one.
func probeConnections(ctx context.Context, members map[string]Member, w linkPath) (m cluster.Measurement, err error) {
	m.Link, m.By = w.Link, w.address(members[w.To])
	begun, from := time.Now(), members[w.From]
	if m.Standing, err = from.Talk(ctx, w.to, false); err != nil {
		return m, err
	}
	m.Fresh, err = from.Talk(ctx, w.to, true)
	m.Took = time.Since(begun)
	return m, err
}
