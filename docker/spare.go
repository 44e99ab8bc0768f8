package docker

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// A spare is the host of the next node that will be added. Its network helper starts in the background, because that
// takes longer than the start of a node.
type spare struct {
	name string
	wait func() (*node, error)
}

// PrepareSpares makes the cluster keep a host ready for its next new node. Call it before any node is added.
// Later calls do nothing.
func (c *containers) PrepareSpares() {
	if c.spare.Load() == nil {
		c.prepareSpare(c.Options.Nodes + 1)
	}
}

func (c *containers) prepareSpare(number int) {
	name := fmt.Sprint("n", number)
	wait := sync.OnceValues(func() (*node, error) { return c.prepareNode(c.ended, name) })
	c.spare.Store(&spare{name, wait})
	go func() { _, _ = wait() }()
}

// hostFor returns the host for a new node.
func (c *containers) hostFor(ctx context.Context, name string) (*node, error) {
	ready := c.spare.Load()
	if ready == nil || ready.name != name {
		return c.prepareNode(ctx, name)
	}
	return ready.wait()
}

// replaceSpare prepares the next spare if the node that has just started was the current one.
func (c *containers) replaceSpare(started string) {
	if ready := c.spare.Load(); ready != nil && ready.name == started {
		number, _ := strconv.Atoi(strings.TrimPrefix(started, "n"))
		c.prepareSpare(number + 1)
	}
}

// Close implements cluster.Cluster.
func (c *containers) Close(ctx context.Context) error {
	c.end()
	if ready := c.spare.Load(); ready != nil {
		_, _ = ready.wait() // or its container could be created after the cleanup
	}
	return c.run.Close(ctx)
}
