package crashdriver

import (
	"context"

	"coup/cluster/crashpoint"
	"coup/nemesis"
)

// A stalledCall is a file operation that a node's disk is blocking.
type stalledCall struct {
	nemesis.Executor
	points crashpoint.Cluster
	node   string
}

// Heal implements nemesis.Installed.
func (s stalledCall) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := s.Healing(ctx)
	defer cancel()
	report, err := s.points.CrashPoints(ctx, s.node, crashpoint.Request{Release: true})
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: []string{s.node}}
	if err == nil && !report.Released {
		outcome.Notes = []string{"A stalled call ended before its fault was healed, because its node restarted."}
	}
	return outcome.Unless(err)
}
