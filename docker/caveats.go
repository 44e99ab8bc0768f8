package docker

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/packet"
)

// caveats collects what the verdict must say about containers that coup has not configured. The zero value is ready to
// use, and it is safe for concurrent use.
type caveats struct {
	mu          sync.Mutex
	warnings    map[string]string          // by subject
	cutAt       map[cluster.Link]time.Time // of the links that are cut
	partitioned bool                       // a link has been cut for silentLinkTime
	blocked     bool                       // a cut has blocked a packet of a node
}

// silentLinkTime is how long nodes that use a link may send nothing over it while they serve.
const silentLinkTime = time.Second

const (
	warningPublishedPorts = "The nodes reach each other through published ports. Partitions blocked those, but other " +
		"network faults do not affect them. Use the containers' names instead."
	gapNothingBlocked = "The network partitions blocked no packet of the nodes, so they tested nothing. The nodes " +
		"bypass them, as through a proxy, or do not communicate. Let the nodes reach each other directly, or omit " +
		"partitions, as with --faults process."
)

// warn records a warning, unless there already is one about the subject.
func (c *caveats) warn(subject, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.warnings == nil {
		c.warnings = map[string]string{}
	}
	if c.warnings[subject] == "" {
		c.warnings[subject] = text
	}
}

func (c *caveats) noteCut(links []cluster.Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cutAt == nil {
		c.cutAt = map[cluster.Link]time.Time{}
	}
	for _, l := range links {
		c.cutAt[l] = time.Now()
	}
}

func (c *caveats) noteRestored(links []cluster.Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range links {
		if at, cut := c.cutAt[l]; cut && time.Since(at) >= silentLinkTime {
			c.partitioned = true
		}
		delete(c.cutAt, l)
	}
}

func (c *caveats) noteBlocked(b packet.Blocked) {
	if b.Published > 0 {
		c.warn("published ports", warningPublishedPorts)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocked = c.blocked || b != packet.Blocked{}
}

// noteRestart warns if a node can no longer be reached as before.
func (c *caveats) noteRestart(node string, before, after packet.Member) {
	for _, name := range slices.Sorted(maps.Keys(before.Networks)) {
		if before.Networks[name] != after.Networks[name] {
			c.warn("address of "+node, fmt.Sprintf("Docker changed the address of %s from %s to %s at a restart. If peers "+
				"remember addresses, fix them with ipv4_address or --ip.", node, before.Networks[name], after.Networks[name]))
		}
	}
	for _, p := range before.Published {
		if !slices.Contains(after.Published, p) {
			c.warn("random ports", fmt.Sprintf("Docker changed published ports at a restart, such as port %d of %s. If "+
				"peers use those addresses, publish fixed ports.", p.Port, node))
		}
	}
}

// noteUnlikeServices warns if the user has not listed the nodes of a Compose project, and one service runs another
// program than the first. That is usually a proxy, a monitor or a job that sets up the cluster.
func (a *attached) noteUnlikeServices(found []foundNode) {
	to := a.Options.Software.Traits().Attached
	if len(to.Services)+len(to.Containers) > 0 {
		return
	}
	first := found[0].parts[0]
	for i, n := range found {
		other := n.parts[0]
		if other.Path != first.Path {
			a.caveats.warn("services", fmt.Sprintf("The services %s (n1) and %s (n%d) both count as nodes, but run different "+
				"programs. If one is not a node, list the nodes' services in `nodes`.", first.Config.Labels[composeService],
				other.Config.Labels[composeService], i+1))
		}
	}
}

// Caveats returns warnings for the verdict, and the reasons why the run has not tested what it was meant to.
func (a *attached) Caveats() (warnings, gaps []string) {
	c := &a.caveats
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.partitioned && !c.blocked {
		gaps = append(gaps, gapNothingBlocked)
	}
	return slices.Sorted(maps.Values(c.warnings)), gaps
}
