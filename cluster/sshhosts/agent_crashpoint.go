//go:build linux

package sshhosts

import (
	"context"
	"errors"

	"coup/cluster/crashpoint"
)

// CrashPoints does not take the agent's lock, whose holder may be waiting for a call that is blocked at a crash point.
func (a *agent) CrashPoints(ctx context.Context, r crashpoint.Request) (crashpoint.Report, error) {
	n := a.ours.Load()
	if n == nil {
		return crashpoint.Report{}, errors.New("coup has not started a node on this machine")
	}
	return n.CrashPoints(ctx, r)
}
