package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
	"coup/nemesis/liveness"
)

// ChangeRoles is the name of the fault that changes the role of a node that cannot hear of it, and tests the cluster
// before healing. [episode] has its steps.
const ChangeRoles = "change-roles"

// RoleChanges is the fault [ChangeRoles].
var RoleChanges = nemesis.Fault{
	Name:    ChangeRoles,
	Summary: "change roles while a node is partitioned or paused, then reconnect it and fail a minority with the leader",
	Details: "Before the minority returns, the others must acknowledge a write, catch up and remove a member.",
	Proof:   "the members were listed after each episode; after healing, the original members are listed",
	Affects: nemesis.SomeTargets,
	Class:   nemesis.ClassMembership, OnRequest: true, Minimum: 3, RealNodes: true,
	Systems: "any system with a membership API",
	Uses: []nemesis.Ability{nemesis.ToGrow, toReconfigure, toAddOnRequest, nemesis.ToReportLeader, nemesis.ToKill,
		nemesis.ToCut, nemesis.ToFreeze, nemesis.RoomForOne},
	Takes: nemesis.ClaimEverything, Patience: Patience,
	Strategy: "roles",
	Do:       installRoleChanges,
}

// toAddOnRequest excludes systems whose nodes add themselves, since a majority of their members may lack the data.
func toAddOnRequest(c cluster.Cluster) error {
	if API(c) != nil && joinsOnStart((&nemesis.Scene{Cluster: c})) {
		return errors.New("a system with a request to add a member")
	}
	return nil
}

func installRoleChanges(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	if !liveness.CanTest(s) {
		return nil, nemesis.Skipped(errors.New("coup cannot watch the clients"))
	}
	r := newReconfiguration(s, ChangeRoles)
	if installed, outcome, ok := r.begin(ctx); !ok {
		return installed, outcome
	}
	r.movable = append(nemesis.Without(r.original, r.movable...), r.movable...) // the model keeps a quorum
	r.settled = false                                                           // the history needs a listing
	r.roundError = r.playEpisode(ctx)
	outcome := r.report()
	if r.roundError != nil && !errors.Is(r.roundError, liveness.ErrMissed) {
		outcome.Untested = "did not complete its test: " + nemesis.SummarizeError(r.roundError)
	}
	return r, outcome
}

// model returns the model of the latest settled listing.
func (r *reconfiguration) model() roles.Model {
	fixed := nemesis.Without(r.original, r.movable...)
	return roles.New(slices.Concat(fixed, r.movable), fixed, r.config, roles.Abilities{Rejoins: !r.stopsWhenRemoved(),
		Learners: r.features.Learners, Demotes: r.features.Demotes, Replaces: r.features.Replaces,
		Transfers: r.features.Transfers, Moves: r.features.Moves})
}

// requestFor returns the request that takes a step.
func requestFor(s roles.Step) request {
	if s.Op == roles.Replace {
		return request{{membership.Add, s.Node}, {membership.Remove, s.Old}}
	}
	return request{{s.Op, s.Node}}
}

// prepareRoles gives the cluster the members with which an episode begins, and leaves no request pending.
func (r *reconfiguration) prepareRoles(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Patience/3+2*r.failover)
	defer cancel()
	wantsLearner := r.scene.Rand.IntN(4) > 0 || !r.learnersKeepUp
	seed := r.scene.Rand.IntN(1 << 30)
	return r.untilStalled(ctx, func(ctx context.Context) error {
		rng := episodeStream(seed) // retries do not affect later choices
		for range 2 * len(r.movable) {
			nemesis.Pause(ctx, time.Until(r.pendingUntil))
			if err := r.recoverCluster(ctx); err != nil || r.violation != nil {
				return err
			}
			if starting := nemesis.Without(r.members(), nemesis.IDs(r.Cluster)...); len(starting) > 0 {
				return fmt.Errorf("%s has not started yet", starting[0])
			}
			leader, _ := nemesis.CurrentLeader(ctx, r.scene.View)
			step, needed := r.model().Prepare(rng, leader, wantsLearner)
			if !needed {
				return nil
			}
			if err := r.sendToVoters(ctx, requestFor(step)[0]); err != nil {
				return err
			}
			if rng.IntN(repeatsEvery) == 0 && !r.stopsWhenRemoved() && leader != "" {
				_ = r.send(ctx, 1, leader, requestFor(step)...) // the history has the outcome
			}
		}
		return errors.New("acknowledged changes are not listed yet")
	})
}

func (r *reconfiguration) members() []string {
	return slices.Concat(r.config.Voters, r.config.Learners)
}

// controlEpisode returns an error unless the undisturbed cluster makes the progress that an episode will require.
// Once one learner has caught up, all later ones must.
func (r *reconfiguration) controlEpisode(ctx context.Context) error {
	if err := liveness.ExpectProgress(ctx, r.scene, r.config.Voters); err != nil {
		return err
	}
	if len(r.config.Learners) == 0 {
		return nil
	}
	test := liveness.Test{Scene: r.scene, Connected: r.members(), Situation: "all nodes were connected",
		Grace: liveness.ControlTime + cluster.TraitsOf(r.Cluster).Start}
	caughtUp := liveness.CaughtUp(ctx, r.scene, r.config.Voters, r.config.Learners)
	switch {
	case r.learnersKeepUp:
		return test.Require(ctx, liveness.CatchUp, caughtUp)
	case r.laggingLearners != "":
		return nil
	}
	return r.awaitFirstLearner(ctx, test, caughtUp)
}

// awaitFirstLearner waits as long as for any member. A miss is no outage, since some systems send learners nothing.
func (r *reconfiguration) awaitFirstLearner(ctx context.Context, test liveness.Test, caughtUp func() error) error {
	deadline := r.scene.View.(liveness.Referee).LivenessDeadline(liveness.CatchUp, test.Grace)
	if deadline == nil {
		r.learnersKeepUp = liveness.Expect(ctx, r.scene, caughtUp) == nil
		return nil
	}
	for {
		over := deadline.Over() // before the last attempt, so that a stall cannot come between the two
		err := caughtUp()
		if r.learnersKeepUp = err == nil; err == nil || ctx.Err() != nil {
			return err
		}
		if exited := test.CheckRunning(ctx); exited != nil {
			return exited
		}
		if over {
			r.laggingLearners = nemesis.SummarizeError(err)
			return nil
		}
		nemesis.Pause(ctx, liveness.PollInterval)
	}
}

// replicas returns the nodes that must catch up.
func (r *reconfiguration) replicas(m roles.Model) []string {
	if r.learnersKeepUp {
		return m.Members()
	}
	return m.Voters()
}
