package reconfig

import (
	"context"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
	"coup/nemesis/liveness"
)

// This file has what a Driver does for the steps that prepare a cluster without faults.

// Control returns an error unless all nodes list themselves as the voters, and make the progress that a script may
// require of them later.
func (d *Driver) Control(ctx context.Context) error {
	r := d.r
	if err := r.ProveWithin(ctx, nemesis.ProofTime+r.failover, r.checkInitial); err != nil {
		return err
	}
	return liveness.ExpectProgress(ctx, r.scene, r.original)
}

// Members returns the members as they were after the latest call of Control or Admit.
func (d *Driver) Members() membership.Config { return d.r.config }

// NewSpare starts a node that is not a member, or only reserves it if it must be added first. It returns its ID.
func (d *Driver) NewSpare(ctx context.Context) (string, error) {
	spares, err := d.r.prepareSpares(ctx, 1)
	if err != nil {
		return "", err
	}
	return spares[0], nil
}

// Admit repeats a step that adds a spare node, until that node is listed and runs, and no request is pending.
func (d *Driver) Admit(ctx context.Context, s roles.Step) error {
	r := d.r
	ctx, cancel := context.WithTimeout(ctx, Patience/3+2*r.failover)
	defer cancel()
	acknowledged := false
	err := r.untilStalled(ctx, func(ctx context.Context) error {
		for range 2 {
			nemesis.Pause(ctx, time.Until(r.pendingUntil))
			if err := r.recoverCluster(ctx); err != nil || r.violation != nil {
				return err
			}
			if _, runs := r.runningNode(s.Node); runs && s.ShownBy(r.config) {
				return nil
			}
			next := change{s.Op, s.Node}
			if s.Op == membership.Add && slices.Contains(r.config.Learners, s.Node) && r.features.Learners {
				next.op = membership.Promote // the addition has stopped halfway
			} else if acknowledged || s.ShownBy(r.config) {
				break
			}
			if err := r.sendToVoters(ctx, next); err != nil {
				return err
			}
			acknowledged = true
		}
		return fmt.Errorf("%s was added, but is not listed or has not started yet", s.Node)
	})
	if err == nil {
		d.Decide()
	}
	return err
}

// RequireAllCatchUp is like RequireCatchUp for all members of a cluster without faults.
func (d *Driver) RequireAllCatchUp(ctx context.Context, situation string) error {
	r := d.r
	test := liveness.Test{Scene: r.scene, Connected: r.config.Members(), Situation: situation,
		Grace: liveness.ControlTime + cluster.TraitsOf(r.Cluster).Start}
	return d.RequireCatchUp(ctx, test, r.config)
}

// RequireCatchUp requires a write, and that the connected members catch up. Some systems send learners nothing, so
// until one has caught up, a learner that does not is only a doubt.
func (d *Driver) RequireCatchUp(ctx context.Context, test liveness.Test, members membership.Config) error {
	if d.r.shared.learnersKeepUp.Load() {
		return test.RequireProgress(ctx, members.Members())
	}
	if err := test.RequireProgress(ctx, members.Voters); err != nil {
		return err
	}
	learners := nemesis.Without(members.Learners, nemesis.Without(members.Learners, test.Connected...)...)
	if len(learners) == 0 || d.r.shared.learnersLag.Load() {
		return nil
	}
	return d.awaitFirstLearners(ctx, test, learners)
}

// awaitFirstLearners waits for them as long as for any member.
func (d *Driver) awaitFirstLearners(ctx context.Context, test liveness.Test, learners []string) error {
	r := d.r
	caughtUp := liveness.CaughtUp(ctx, r.scene, test.Connected, learners)
	deadline := r.scene.View.(liveness.Referee).LivenessDeadline(liveness.CatchUp, test.Grace)
	if deadline == nil {
		r.shared.learnersKeepUp.Store(liveness.Expect(ctx, r.scene, caughtUp) == nil)
		return nil
	}
	for {
		over := deadline.Over() // before the last attempt, so that a stall cannot come between the two
		err := caughtUp()
		if r.shared.learnersKeepUp.Store(err == nil); err == nil || ctx.Err() != nil {
			return err
		}
		if exited := test.CheckRunning(ctx); exited != nil {
			return exited
		}
		if over {
			r.shared.learnersLag.Store(true)
			d.laggingLearners = nemesis.SummarizeError(err)
			return nil
		}
		nemesis.Pause(ctx, liveness.PollInterval)
	}
}

// Move gives a dead member another address, and tells the cluster. If that fails, Heal tells it.
func (d *Driver) Move(ctx context.Context, member string) error {
	r := d.r
	r.unannounced = member
	if err := r.Cluster.(cluster.Mover).Move(ctx, member); err != nil {
		return err
	}
	if err := r.announceMove(ctx); err != nil {
		return err
	}
	nemesis.Pause(ctx, time.Until(r.pendingUntil)) // a late request could add the member again after its removal
	d.Decide()
	return nil
}

// announceMove sends the new address of a member that has moved, until the cluster acknowledges it. Before that, a
// listing may name the member by an address that no node has.
func (r *reconfiguration) announceMove(ctx context.Context) error {
	if r.unannounced == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listingWait+2*r.failover)
	defer cancel()
	move := change{membership.Move, r.unannounced}
	err := nemesis.Eventually(ctx, restorePause, func() error { return r.sendToVoters(ctx, move) })
	if err != nil {
		return fmt.Errorf("announce the new address of %s: %w", r.unannounced, err)
	}
	r.unannounced = ""
	return nil
}
