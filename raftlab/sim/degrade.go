package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
)

// badness is the set of degradations on a link, short of a partition. Each message is treated as one packet.
type badness struct {
	suffers []cluster.Degradation // at most one of each kind
	tokens  float64               // token bucket of the rate limit, in messages
	filled  time.Duration         // when tokens was last refilled
}

// An impairment is the effect of a degraded link on one message.
type impairment struct {
	lost    string // why the message is dropped; empty if it arrives
	damaged bool   // it is dropped because it was corrupted
	twice   bool
	later   time.Duration
	late    bool // later messages may overtake it
}

// find returns the index in suffers of the given kind of disturbance, or -1.
func (b *badness) find(kind cluster.Disturbance) int {
	return slices.IndexFunc(b.suffers, func(d cluster.Degradation) bool { return d.Kind == kind })
}

// draw chooses at random the impairment of a message sent at now.
func (b *badness) draw(d *dice, now time.Duration) (f impairment) {
	for _, s := range b.suffers {
		switch s.Kind {
		case cluster.Loss:
			if f.lost == "" && d.share(s.Share) {
				f.lost = "dropped on a lossy link"
			}
		case cluster.Corrupt:
			if f.lost == "" && d.share(s.Share) {
				f.lost, f.damaged = "corrupted in transit, and dropped because of its checksum", true
			}
		case cluster.Limit:
			if f.lost == "" && !b.pass(s.Rate, now) {
				f.lost = "over the rate limit of its link"
			}
		case cluster.Duplicate:
			f.twice = d.share(s.Share)
		case cluster.Delay:
			jitter := cluster.Jitter(s.Delay)
			f.later += d.between(s.Delay-jitter, s.Delay+jitter+1)
		case cluster.Reorder:
			if d.share(s.Share) {
				f.later, f.late = f.later+s.Delay, true
			}
		}
	}
	return f
}

// pass reports whether the rate limit admits a message at now, and if so consumes a token.
func (b *badness) pass(rate int, now time.Duration) bool {
	// The inner conversion prevents a fused multiply-add; see tickRate.
	b.tokens = min(float64(cluster.Burst(rate)), b.tokens+float64(float64(rate)*(now-b.filled).Seconds()))
	b.filled = now
	if b.tokens < 1 {
		return false
	}
	b.tokens--
	return true
}

// share returns true with probability p, which may be 1.
func (d *dice) share(p float64) bool { return float64(d.next()>>11)/(1<<53) < p }

// impair chooses at random the impairment of a message on a link.
func (w *World) impair(l *link) impairment {
	if len(l.bad.suffers) == 0 {
		return impairment{}
	}
	return l.bad.draw(&w.network.bad, w.now)
}

func (c nodes) Degrades(_ context.Context, d cluster.Disturbance) error {
	switch d {
	case cluster.Loss, cluster.Duplicate, cluster.Corrupt, cluster.Limit, cluster.Delay, cluster.Reorder:
		return nil
	}
	return fmt.Errorf(
		"the simulated network has no connections, so it does not support %s: use an environment with real nodes",
		d)
}

func (c nodes) Degrade(ctx context.Context, links []cluster.Link, d cluster.Degradation) error {
	if err := c.Degrades(ctx, d.Kind); err != nil {
		return err
	}
	return c.eachOnce(links, func(l *link) bool { return l.bad.find(d.Kind) < 0 }, func(l *link, _ cluster.Link) {
		l.bad.suffers = append(l.bad.suffers, d)
		if d.Kind == cluster.Limit {
			l.bad.tokens, l.bad.filled = float64(cluster.Burst(d.Rate)), c.world.now
		}
	})
}

func (c nodes) Repair(_ context.Context, links []cluster.Link, kind cluster.Disturbance) error {
	return c.eachOnce(links, func(l *link) bool { return l.bad.find(kind) >= 0 }, func(l *link, _ cluster.Link) {
		at := l.bad.find(kind)
		l.bad.suffers = slices.Delete(l.bad.suffers, at, at+1)
	})
}

// eachOnce calls do for every link. If a link is unknown, listed twice or rejected by fit, it changes nothing and
// returns an error.
func (c nodes) eachOnce(links []cluster.Link, fit func(*link) bool, do func(*link, cluster.Link)) error {
	for i, l := range links {
		found, err := c.link(l)
		if err != nil {
			return err
		}
		if !fit(found) || slices.Contains(links[:i], l) {
			return fmt.Errorf("sim: %s is already in that state", l)
		}
	}
	for _, l := range links {
		found, _ := c.link(l)
		do(found, l)
	}
	return nil
}

// Measure implements cluster.Degrader. Each datagram is treated like a message, using a separate random source. A rate
// limit is measured over the next second. Link failures caused by background faults are ignored.
func (c nodes) Measure(_ context.Context, links []cluster.Link, kind cluster.Disturbance,
	datagrams int) ([]cluster.Measurement, error) {
	all, took := make([]cluster.Measurement, len(links)), make([]time.Duration, 0, datagrams)
	for i, l := range links {
		found, err := c.link(l)
		if err != nil {
			return nil, err
		}
		m := cluster.Measurement{Link: l, Sent: datagrams}
		if kind == cluster.Limit {
			m.Took = time.Second
		}
		bad := badness{slices.Clone(found.bad.suffers), found.bad.tokens, found.bad.filled}
		took = took[:0]
		for j := range datagrams {
			f := bad.draw(&c.world.network.measured, c.world.now+m.Took*time.Duration(j)/time.Duration(datagrams))
			switch {
			case f.lost != "":
				if f.damaged {
					m.Damaged++
				}
				continue
			case found.cut:
				continue
			case f.twice:
				m.Twice++
			}
			if f.late {
				m.Late++
			}
			m.Received++
			took = append(took, f.later)
		}
		if len(took) > 0 {
			slices.Sort(took)
			m.Delay = took[len(took)/2]
		}
		all[i] = m
	}
	return all, nil
}
