package nodes

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"coup/cluster"
)

// Launch starts the services, one after another, and then the nodes. Those start at once, unless the software forms its
// cluster in another way.
func (c *Cluster[H]) Launch(ctx context.Context) error {
	s := &starter[H]{Cluster: c}
	for _, service := range c.services {
		c.Progress("starting %s", service.ID)
		if err := s.start(ctx, service, false); err != nil {
			return err
		}
	}
	if software, ok := c.Options.Software.(cluster.Forming); ok && software.Traits().Formation {
		return errors.Join(software.Form(ctx, s), ctx.Err())
	}
	err := Each(c.All(), func(n *Node[H]) error { return s.start(ctx, n, false) })
	return errors.Join(err, ctx.Err())
}

// A starter performs the first start of a cluster. It reports identical errors only once.
type starter[H host] struct {
	*Cluster[H]
	reported sync.Map
}

// StartNodes implements cluster.Starter.
func (s *starter[H]) StartNodes(ctx context.Context, ids ...string) error {
	named := slices.DeleteFunc(s.All(), func(n *Node[H]) bool { return !slices.Contains(ids, n.ID) })
	s.Progress("starting %s", strings.Join(ids, " "))
	return Each(named, func(n *Node[H]) error { return s.start(ctx, n, true) })
}

func (s *starter[H]) start(ctx context.Context, n *Node[H], first bool) error {
	n.busy.acquire()
	defer n.busy.release()
	l := s.launchOf(n)
	l.First = first
	err := n.Host.Start(ctx, l)
	if err == nil {
		return nil
	}
	if _, before := s.reported.LoadOrStore(err.Error(), true); before {
		return nil
	}
	return &cluster.StartError{Node: n.ID, Err: err}
}
