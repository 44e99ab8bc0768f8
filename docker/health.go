package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"coup/cluster/nodes"
	"coup/internal/process"
)

// healthInterval is the interval of an image's health check.
const healthInterval = 2 * time.Second

// healthy waits until the health check of the node's image, if it has one, succeeds. It returns nil if the node exits,
// because the run reports that separately.
func (n *node) healthy(ctx context.Context) error {
	if !n.cluster.foreign() {
		return nil
	}
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, max(nodes.SettleBound, n.cluster.Options.Software.Traits().Start))
	defer cancel()
	var health *container.Health
	for {
		found, err := inspect(ctx, n.engine, n.id)
		switch {
		case errors.Is(ctx.Err(), context.DeadlineExceeded) && health != nil:
			return fmt.Errorf("its image's health check reports %s after %v: %s", health.Status,
				time.Since(begun).Round(time.Second), lastCheck(health))
		case err != nil:
			return err
		}
		health = found.State.Health
		if !found.State.Running || health == nil || health.Status == container.NoHealthcheck ||
			health.Status == container.Healthy {
			return nil
		}
		_ = process.Sleep(ctx, 100*time.Millisecond)
	}
}

// lastCheck returns the output of the latest health check.
func lastCheck(h *container.Health) string {
	if len(h.Log) == 0 {
		return "no check has finished"
	}
	return strings.TrimSpace(h.Log[len(h.Log)-1].Output)
}
