package nodes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
)

// find returns the current node or service with that ID. verb names the operation in the error.
func (c *Cluster[H]) find(id, verb string) (*Node[H], error) {
	all := c.every()
	c.mu.Lock()
	defer c.mu.Unlock()
	at := slices.IndexFunc(all, func(n *Node[H]) bool { return n.ID == id && !n.removed })
	if at < 0 {
		return nil, fmt.Errorf("%s: %s %s: no such node", c.environment, verb, id)
	}
	return all[at], nil
}

// On calls do while holding the lock of a node or service. verb names the operation in errors.
func (c *Cluster[H]) On(id, verb string, do func(*Node[H]) error) error {
	n, err := c.find(id, verb)
	if err != nil {
		return err
	}
	n.busy.acquire()
	defer n.busy.release()
	if err := do(n); err != nil {
		return fmt.Errorf("%s: %s %s: %w", c.environment, verb, id, err)
	}
	return nil
}

// onDead is like On, but returns an error unless the node is dead.
func (c *Cluster[H]) onDead(ctx context.Context, id, verb string, do func(*Node[H]) error) error {
	return c.On(id, verb, func(n *Node[H]) error {
		if s, err := n.Host.State(ctx); err != nil || s.State != "dead" {
			return errors.Join(err, errors.New("it runs"))
		}
		return do(n)
	})
}

// Kill implements cluster.Killer. It is an error if the node is already dead.
func (c *Cluster[H]) Kill(ctx context.Context, id string) error {
	return c.On(id, "kill", func(n *Node[H]) error {
		n.stopped = true
		return n.Host.Kill(ctx)
	})
}

// Stop implements cluster.Stopper. It is an error if the node is already dead.
func (c *Cluster[H]) Stop(ctx context.Context, id string) error {
	return c.On(id, "stop", func(n *Node[H]) error {
		n.stopped = true
		return n.Host.Stop(ctx)
	})
}

// Restart implements cluster.Killer. It is an error if the node is alive.
func (c *Cluster[H]) Restart(ctx context.Context, id string) error {
	return c.onDead(ctx, id, "restart", func(n *Node[H]) error {
		n.saveForStart(ctx)
		return n.Host.Start(ctx, c.launchOf(n))
	})
}

// Process implements cluster.Killer and cluster.Pauser.
func (c *Cluster[H]) Process(ctx context.Context, id string) (s cluster.ProcessState, err error) {
	err = c.On(id, "inspect", func(n *Node[H]) error {
		s, err = n.Host.State(ctx)
		return err
	})
	return s, err
}

// ErrFrozen is returned by Host.Pause if the node may be paused and cannot be resumed.
var ErrFrozen = errors.New("the node may be paused and cannot be resumed")

// Pause implements cluster.Pauser. If the host returns ErrFrozen, Pause kills and restarts the node.
func (c *Cluster[H]) Pause(ctx context.Context, id string) error {
	return c.On(id, "pause", func(n *Node[H]) error {
		err := n.Host.Pause(ctx)
		if errors.Is(err, ErrFrozen) {
			err = errors.Join(err, n.Host.Kill(ctx), n.Host.Start(ctx, c.launchOf(n)))
		}
		return err
	})
}

// Resume implements cluster.Pauser.
func (c *Cluster[H]) Resume(ctx context.Context, id string) error {
	return c.On(id, "resume", func(n *Node[H]) error { return n.Host.Resume(ctx) })
}

// Command implements cluster.Commander.
func (c *Cluster[H]) Command(ctx context.Context, id string, words func(cluster.Launch) []string) (string, error) {
	var run func(context.Context) (string, error)
	if err := c.On(id, "run a command in", func(n *Node[H]) (err error) {
		l, p := c.launchOf(n), cluster.Process{}
		if c.Options.Software.Traits().Attached == nil {
			p, err = c.Options.Software.Process(l)
		}
		run = n.Host.Command(words(l), p.Environment)
		return err
	}); err != nil {
		return "", err
	}
	return run(ctx)
}

// Files implements cluster.DiskAccess.
func (c *Cluster[H]) Files(ctx context.Context, id string) (files map[string][]byte, err error) {
	err = c.onDead(ctx, id, "read the files of", func(n *Node[H]) error {
		files, err = n.Host.Files(ctx)
		return err
	})
	return files, err
}

// Sizes implements cluster.DiskCopier.
func (c *Cluster[H]) Sizes(ctx context.Context, id string) (sizes map[string]int64, err error) {
	err = c.onDead(ctx, id, "inspect the files of", func(n *Node[H]) error {
		sizes, err = n.Host.Sizes(ctx)
		return err
	})
	return sizes, err
}

// File implements cluster.DiskCopier.
func (c *Cluster[H]) File(ctx context.Context, id, file string) (content []byte, err error) {
	err = c.onDead(ctx, id, "read a file of", func(n *Node[H]) error {
		content, err = n.Host.File(ctx, file)
		return err
	})
	return content, err
}

// Overwrite implements cluster.DiskAccess.
func (c *Cluster[H]) Overwrite(ctx context.Context, id, file string, content []byte) error {
	return c.onDead(ctx, id, "overwrite a file of", func(n *Node[H]) error { return n.Host.Overwrite(ctx, file, content) })
}

// SetBack implements cluster.DiskAccess.
func (c *Cluster[H]) SetBack(ctx context.Context, id string, files map[string][]byte) error {
	return c.onDeadLosingData(ctx, id, "set back", func(h H) error { return h.SetBack(ctx, files) })
}

// onDeadLosingData is like dead, for an operation after which the node may have lost durable state. It increments the
// node's Wiped count.
func (c *Cluster[H]) onDeadLosingData(ctx context.Context, id, verb string, do func(H) error) error {
	return c.onDead(ctx, id, verb, func(n *Node[H]) error {
		c.mu.Lock()
		n.wiped++
		c.mu.Unlock()
		return do(n.Host)
	})
}

// Copy implements cluster.DiskCopier.
func (c *Cluster[H]) Copy(ctx context.Context, id string) error {
	return c.onDeadLosingData(ctx, id, "copy the disk of", func(h H) error { return h.Copy(ctx) })
}

// PutBack implements cluster.DiskCopier.
func (c *Cluster[H]) PutBack(ctx context.Context, id string) error {
	return c.onDeadLosingData(ctx, id, "restore the disk of", func(h H) error { return h.PutBack(ctx) })
}

// Switch implements cluster.Upgrader.
func (c *Cluster[H]) Switch(ctx context.Context, id, to string) error {
	return c.onDead(ctx, id, "upgrade", func(n *Node[H]) (err error) {
		next := cluster.Program{Software: c.Options.Software, Binary: to}
		if s, can := next.Software.(cluster.Upgradable); can && to != "" {
			if next, err = s.Upgrade(ctx, to); err != nil {
				return err
			}
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		n.upgrade, n.runs = to, next
		return nil
	})
}

// Switched implements cluster.Upgrader.
func (c *Cluster[H]) Switched(id string) bool {
	all := c.All()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(all, func(n *Node[H]) bool { return n.ID == id && n.upgrade != "" })
}

// Original implements cluster.Upgrader.
func (c *Cluster[H]) Original() string { return c.Options.Binary }

// Runs implements cluster.Upgrader.
func (c *Cluster[H]) Runs(ctx context.Context, id string) (digest string, err error) {
	err = c.On(id, "inspect the program of", func(n *Node[H]) error {
		if digest, err = n.Host.Runs(ctx); err == nil {
			digest, err = c.withSettings(n, digest)
		}
		return err
	})
	return digest, err
}
