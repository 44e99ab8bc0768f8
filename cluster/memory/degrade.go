package memory

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
)

var _ cluster.Degrader = (*Cluster)(nil)

// loses decides at random whether a packet is lost. The network's mutex must be held.
func (l *link) loses() bool {
	share := l.bad[cluster.Loss].Share
	return share > 0 && l.random.Float64() < share
}

// delays returns the random extra delay of a packet. The network's mutex must be held.
func (l *link) delays() time.Duration {
	most := l.bad[cluster.Delay].Delay
	if most == 0 {
		return 0
	}
	jitter := cluster.Jitter(most)
	return most - jitter + time.Duration(l.random.Int64N(int64(2*jitter)+1))
}

// Degrades implements cluster.Degrader.
func (c *Cluster) Degrades(_ context.Context, d cluster.Disturbance) error {
	if d == cluster.Loss || d == cluster.Delay {
		return nil
	}
	return fmt.Errorf("the simulated network supports packet loss and delay, but not %s", d)
}

// Degrade implements cluster.Degrader.
func (c *Cluster) Degrade(_ context.Context, links []cluster.Link, d cluster.Degradation) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for i, at := range c.placed(links) {
		l := c.net.link(at.From, at.To)
		if _, already := l.bad[d.Kind]; already {
			return fmt.Errorf("the link %s already has %s", links[i], d.Kind)
		}
		l.bad[d.Kind] = d
	}
	return nil
}

// Repair implements cluster.Degrader.
func (c *Cluster) Repair(_ context.Context, links []cluster.Link, d cluster.Disturbance) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for i, at := range c.placed(links) {
		l := c.net.link(at.From, at.To)
		if _, there := l.bad[d]; !there {
			return fmt.Errorf("the link %s has no %s", links[i], d)
		}
		delete(l.bad, d)
	}
	return nil
}

// Measure implements cluster.Degrader.
func (c *Cluster) Measure(_ context.Context, links []cluster.Link, _ cluster.Disturbance, datagrams int,
) (all []cluster.Measurement, _ error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for i, at := range c.placed(links) {
		l, m, took := c.net.link(at.From, at.To), cluster.Measurement{Link: links[i], Sent: datagrams}, []time.Duration{}
		for range datagrams {
			if !l.cut && !l.loses() {
				took = append(took, l.delays())
			}
		}
		if m.Received = len(took); m.Received > 0 {
			slices.Sort(took)
			m.Delay = took[len(took)/2]
		}
		all = append(all, m)
	}
	return all, nil
}
