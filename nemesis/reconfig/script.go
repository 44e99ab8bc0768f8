package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/discard"
	"coup/nemesis/internal/roles"
	"coup/nemesis/liveness"
)

// scriptClient is the admin client of a script. Unlike coup itself, it expects requests to fail.
const scriptClient = 1

// A Driver sends the membership requests of a script, records them for the checker, and restores the members. It is not
// safe for concurrent use.
type Driver struct {
	r               *reconfiguration
	laggingLearners string // see nemesis.Outcome
}

// NewDriver returns the driver of a cluster whose nodes are its voters.
func NewDriver(s *nemesis.Scene) *Driver {
	return &Driver{r: newReconfiguration(s).assumeOriginal(inScript)}
}

// Original returns the members that Heal restores.
func (d *Driver) Original() membership.Config { return d.r.history.Initial }

// Send asks a node once to take a step.
func (d *Driver) Send(ctx context.Context, node string, s roles.Step) membership.Result {
	return ResultOf(d.send(ctx, scriptClient, node, s))
}

func (d *Driver) send(ctx context.Context, client int, node string, s roles.Step) error {
	d.r.include(s.Nodes()...)
	if s.Op == roles.Replace {
		return d.r.send(ctx, client, node, change{membership.Add, s.Node}, change{membership.Remove, s.Old})
	}
	return d.r.send(ctx, client, node, change{s.Op, s.Node})
}

// Race asks a node to take several additions and removals at once, each from a client of its own.
func (d *Driver) Race(ctx context.Context, node string, steps []roles.Step) []membership.Result {
	for _, s := range steps {
		d.r.include(s.Node)
	}
	results := make([]membership.Result, len(steps))
	var clients sync.WaitGroup
	for i, s := range steps {
		clients.Go(func() { results[i] = ResultOf(d.r.send(ctx, scriptClient+i, node, change{s.Op, s.Node})) })
	}
	clients.Wait()
	return results
}

// Transfer asks a leader once to hand over to a voter. That leaves nothing to restore.
func (d *Driver) Transfer(ctx context.Context, leader, successor string) membership.Result {
	return ResultOf(d.r.send(ctx, scriptClient, leader, change{membership.Transfer, successor}))
}

// Undecided reports whether a request may still take effect.
func (d *Driver) Undecided() bool { return !d.r.pendingUntil.IsZero() }

// Decide notes that a listing has shown the effect of the only undecided request.
func (d *Driver) Decide() { d.r.pendingUntil, d.r.divertsUntil = time.Time{}, time.Time{} }

// List returns the members that a node lists for a majority, or nil. It checks a listing that is linearizable.
func (d *Driver) List(ctx context.Context, node string) *membership.Config {
	r, list := d.r, d.r.listForMajority
	if r.features.LinearizableList {
		list = r.list
	}
	listing, err := list(ctx, node)
	if err != nil {
		return nil
	}
	if r.features.LinearizableList && len(r.movable) > 0 {
		r.record(listing)
		r.violation = r.history.Check()
	}
	return listing.Listed
}

// ChecksListings reports whether List can reveal a violation.
func (d *Driver) ChecksListings() bool { return d.r.features.LinearizableList }

// Violation returns the violation that listings have shown so far, or nil.
func (d *Driver) Violation() error { return d.r.Violation() }

// RequireRemoval requires some connected voters to take a step that removes a member. Until a removal has worked once,
// the client may be to blame for one that fails, and so the cluster is not accused.
func (d *Driver) RequireRemoval(ctx context.Context, test liveness.Test, voters []string, s roles.Step) error {
	scene, attempts := d.r.scene, 0
	attempt := func() error {
		if attempts > 0 {
			nemesis.Pause(ctx, restorePause)
		}
		at := voters[attempts%len(voters)]
		leaders := scene.View.Leaders(ctx)
		leaders = nemesis.Without(leaders, nemesis.Without(leaders, test.Connected...)...)
		if len(leaders) > 0 && attempts%4 < 3 {
			at = leaders[len(leaders)-1]
		}
		attempts++
		err := d.send(ctx, 0, at, s)
		if err == nil {
			return nil
		}
		// An earlier attempt may have taken effect, and some systems refuse to remove a stranger.
		if listing, unlisted := d.r.list(ctx, at); unlisted == nil && s.ShownBy(*listing.Listed) {
			return nil
		}
		return fmt.Errorf("the last request was to remove %s (%s)", s.Node, nemesis.SummarizeError(err))
	}
	if !d.r.shared.removes.Load() {
		return liveness.Expect(ctx, scene, attempt)
	}
	return test.Require(ctx, liveness.Change, attempt)
}

// Heal implements Installed. All else must be healed first.
func (d *Driver) Heal(ctx context.Context) nemesis.Outcome {
	r := d.r
	for _, until := range []*time.Time{&r.pendingUntil, &r.divertsUntil} {
		if !r.restoring && !until.IsZero() { // the request may have been queued behind a partition
			*until = time.Now().Add(PendingTime)
		}
	}
	err := errors.New("the cluster is about to be removed")
	if first := !r.restoring; !discard.Raised(ctx) {
		err = r.restore(ctx)
		if err != nil && first {
			d.requireReturningLearners(ctx)
		}
	}
	if err == nil {
		spares := nemesis.Without(r.movable, r.original...)
		_, err = r.InState(context.WithoutCancel(ctx), nemesis.Without(r.movable, spares...), "running")
	}
	return nemesis.Outcome{Result: nemesis.ResultHealed, LaggingLearners: d.laggingLearners,
		Members: &cluster.Members{Voters: r.config.Voters, Learners: r.config.Learners}}.Unless(err)
}

// requireReturningLearners requires that the original members catch up which Heal has failed to promote. A system may
// rightly refuse to promote a learner that lags, and then the lag is the failure.
func (d *Driver) requireReturningLearners(ctx context.Context) {
	r := d.r
	returning := nemesis.Without(r.config.Learners, nemesis.Without(r.config.Learners, r.original...)...)
	if len(returning) == 0 || !r.shared.learnersKeepUp.Load() || r.mayStillChange() {
		return
	}
	test := liveness.Test{Scene: r.scene, Connected: r.config.Members(), Situation: "every node had returned"}
	// The run records a miss.
	_ = test.Require(ctx, liveness.CatchUp, liveness.CaughtUp(ctx, r.scene, r.config.Voters, returning))
}

// History returns the requests so far.
func (d *Driver) History() *membership.History {
	h := d.r.history
	h.Requests = slices.Clone(h.Requests)
	h.Disagreements = slices.Clone(d.r.differing.lasting)
	return &h
}
