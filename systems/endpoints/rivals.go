package endpoints

import (
	"context"
	"time"
)

// A proxy may send new connections to a new primary, and leave the open ones at a former one that still accepts writes.
// Status requests use an open connection, so they alone would miss that failover.

// rivalInterval is the time between two new connections that look for another primary.
const rivalInterval = time.Second

// A sighting is the primary that a new connection has reached. Its zero value means that there was none.
type sighting struct {
	begun   time.Time
	address string
	server  string
}

// rival returns the server of a sighting if the link has found another primary both before and after it. st is the
// status of a request that began after the sighting.
func (l *link) rival(s sighting, st status) string {
	if st.server != l.primary.server || l.address != l.primary.address {
		l.primary = sighting{begun: time.Now(), address: l.address, server: st.server}
	}
	if s.server == st.server || s.address != l.address || l.primary.begun.After(s.begun) {
		return ""
	}
	return s.server
}

// watchRivals looks at each writer through new connections until d is closed.
func (d *direct) watchRivals() {
	for _, t := range d.system.writers() {
		d.requests.Go(func() {
			for tick := time.Tick(rivalInterval); d.ended.Err() == nil; {
				select {
				case <-d.ended.Done():
				case <-tick:
					d.sight(t)
				}
			}
		})
	}
}

// sight records which primary a new connection reaches. Clients report the errors of new connections.
func (d *direct) sight(t *target) {
	ctx, cancel := context.WithTimeout(d.ended, connectTimeout)
	defer cancel()
	found := sighting{begun: time.Now(), address: t.address()}
	_ = d.system.protocol.within(ctx, t, d.namespace, &t.budget, func(s session) error {
		st, err := s.status(ctx)
		if err == nil && st.primary {
			found.server = st.server
		}
		return err
	})
	d.sightings.Store(t.node, found)
}

// sighting returns the latest sighting at a node.
func (d *direct) sighting(node string) sighting {
	stored, _ := d.sightings.Load(node)
	latest, _ := stored.(sighting)
	return latest
}
