//go:build linux

package sshhosts

import "context"

// DiskLimits returns the limits of the disk under the agent's node.
func (a *agent) DiskLimits(ctx context.Context) ([]string, error) {
	if n := a.ours.Load(); n != nil {
		return n.DiskLimits(ctx), nil
	}
	return nil, nil
}
