package docker

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/moby/moby/client"

	"coup/cluster/nodes"
	"coup/internal/process"
)

const (
	// freezeTime is the total time allowed for pausing a container. With cgroup v2, runc itself waits for over 10 s.
	freezeTime = 30 * time.Second
	// freezePause is the delay between attempts.
	freezePause = 50 * time.Millisecond
)

// freeze pauses a container. It retries if runc gives up because the processes do not all stop in time, as happens on a
// busy machine. With cgroup v2 they may still stop later, and the daemon then considers a frozen container to be
// running. In that case freeze returns nodes.ErrFrozen.
func freeze(ctx context.Context, c *client.Client, container string) error {
	// Do not cancel a request, because the container's state would be unknown.
	whole, cancel := context.WithTimeout(context.WithoutCancel(ctx), freezeTime)
	defer cancel()
	for late := false; ; {
		_, err := c.ContainerPause(whole, container, client.ContainerPauseOptions{})
		if err == nil {
			return nil
		}
		lingers := strings.Contains(err.Error(), "waiting for the cgroup to freeze")
		late = late || lingers
		slow := lingers || strings.Contains(err.Error(), "unable to freeze")
		if slow && whole.Err() == nil && process.Sleep(ctx, freezePause) == nil {
			continue
		}
		if !late {
			return err
		}
		if now, unknown := state(context.WithoutCancel(ctx), c, container); unknown != nil || now.State != "running" {
			return err
		}
		return fmt.Errorf("%w: %w", nodes.ErrFrozen, err)
	}
}
