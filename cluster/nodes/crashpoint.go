package nodes

import (
	"context"
	"fmt"

	"coup/cluster/crashpoint"
)

// A crashPointHost is a Host whose disk has a crashpoint.Watcher. Calls of CrashPoints may overlap with any other call.
type crashPointHost interface {
	CrashPoints(ctx context.Context, r crashpoint.Request) (crashpoint.Report, error)
}

// CrashPoints implements part of crashpoint.Cluster. It does not take the node's lock, whose holder may be waiting for
// a call that is blocked at a crash point.
func (c *Cluster[H]) CrashPoints(ctx context.Context, id string, r crashpoint.Request) (crashpoint.Report, error) {
	const verb = "watch the disk of"
	n, err := c.find(id, verb)
	if err != nil {
		return crashpoint.Report{}, err
	}
	host, ok := any(n.Host).(crashPointHost)
	if !ok {
		return crashpoint.Report{}, fmt.Errorf("%s: %s %s: it has no crash points", c.environment, verb, id)
	}
	report, err := host.CrashPoints(ctx, r)
	if err != nil {
		err = fmt.Errorf("%s: %s %s: %w", c.environment, verb, id, err)
	}
	return report, err
}
