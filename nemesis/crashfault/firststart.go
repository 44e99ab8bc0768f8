package crashfault

import (
	"context"
	"errors"
	"time"

	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// straggleTime is how long other nodes get to reach the point at which the first one was hit.
const straggleTime = time.Second

// hitFirstStart implements [HitFirstStart].
func hitFirstStart(ctx context.Context, c Config, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	r := newCrashInjection(c, s)
	a := r.pointChooser.attempt([]crashpoint.Trigger{crashpoint.FirstStart}, 0)
	a.Plan.Seed, a.Everywhere = r.seed, false // the scope determines which nodes are armed
	for point, mode := range a.Plan.Points {
		if mode == crashpoint.Fail { // a program that is not installed yet may well give up after an I/O error
			a.Plan.Points[point] = crashpoint.Before
		}
	}
	r.node, r.down, r.afterHit = r.order[0], r.order, crashpoint.FirstStart
	if err := primitive.EmptyDisks(ctx, r.Executor); err != nil {
		return nil, nemesis.Skipped(err)
	}
	switch {
	case r.Repeat != nil:
		r.Scope = r.Repeat.Install.Scope
	case r.Pattern == "" && r.atLeader: // half of the time
		r.Scope = crashpoint.All
	}
	// Nodes that start together take the same steps, so one power loss can catch them all at the same point.
	others := nemesis.Without(r.targets(r.Scope), r.node)
	if err := r.Each(others, func(id string) error {
		_, err := r.points.CrashPoints(ctx, id, crashpoint.Request{Arm: &a.Plan})
		return err
	}); err != nil {
		return nil, nemesis.Skipped(err)
	}
	var outcome nemesis.Outcome
	record, err := r.attempt(ctx, a, func(hit *nemesis.CrashPoint) {
		_ = r.Each(others, func(id string) error { // a node that does not reach the point is killed wherever it is
			_, err := r.points.CrashPoints(ctx, id, crashpoint.Request{Wait: straggleTime})
			return err
		})
		outcome = r.act(ctx, hit)
	})
	if record.Hit == nil {
		if len(others) > 0 { // they may have been hit, which no event would record
			err = errors.Join(err, primitive.EmptyDisks(ctx, r.Executor))
		}
		if err == nil {
			err = errors.New("it " + r.missed())
		}
		return nil, nemesis.Skipped(err)
	}
	outcome.CrashPoint = record
	return r, outcome
}
