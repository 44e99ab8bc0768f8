package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/discard"
	"coup/nemesis/liveness"
)

// This file has the driver's own requests, which lead to given members, such as the original ones.

// Heal implements Installed. It restores the original members and stops the spare nodes.
func (r *reconfiguration) Heal(ctx context.Context) nemesis.Outcome {
	if discard.Raised(ctx) {
		return r.healed().Unless(errors.New("the cluster is about to be removed"))
	}
	err := r.restore(ctx)
	outcome := r.healed()
	if r.roundError != nil && !errors.Is(r.roundError, liveness.ErrMissed) {
		outcome.Notes = []string{fmt.Sprintf("A race of %s did not complete: %s.", ConcurrentReconfig,
			nemesis.SummarizeError(r.roundError))}
	}
	if err == nil {
		outcome.Processes, err = r.InState(context.WithoutCancel(ctx), r.original, "running")
	}
	if err != nil {
		err = fmt.Errorf("the original members could not be restored: %w", err)
	}
	return outcome.Unless(err)
}

// restore makes one attempt to restore the original members, even if ctx has ended.
func (r *reconfiguration) restore(ctx context.Context) error {
	bound := restoreRetryTime
	if !r.restoring {
		r.restoring, bound = true, min(restoreTime+2*r.failover, Patience)
	}
	ctx, cancel := discard.WithTimeout(context.WithoutCancel(ctx), bound)
	defer cancel()
	err := r.untilStalled(ctx, r.restoreStep)
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		r.listAtEveryVoter(context.WithoutCancel(ctx))
	}
	return err
}

// listAtEveryVoter records a linearizable listing from each running voter. If the members cannot be restored because
// the nodes have diverged, these listings turn a harness error into a violation.
func (r *reconfiguration) listAtEveryVoter(ctx context.Context) {
	if !r.features.LinearizableList {
		return
	}
	var group sync.WaitGroup
	for _, node := range r.runningVoters() {
		group.Go(func() {
			if listing, err := r.list(ctx, node); err == nil {
				r.record(listing)
			}
		})
	}
	group.Wait()
}

// restoreStep changes the members toward the original ones, until a change fails or is not listed at once. It returns
// nil once nothing is left to do.
func (r *reconfiguration) restoreStep(ctx context.Context) error {
	var acknowledged change
	for range 2*len(r.movable) + 1 {
		r.leaveStragglers()
		if r.settled && r.nextChangeToward(r.original) == (change{}) {
			nemesis.Pause(ctx, time.Until(r.pendingUntil))
		}
		final := !r.mayStillChange()
		if err := r.recoverCluster(ctx); err != nil {
			return err
		}
		c := r.nextChangeToward(r.original)
		switch {
		case c.op == membership.Join:
			return cmp.Or(r.join(ctx, c.member), fmt.Errorf("%s has not joined yet", c.member))
		case c.op == "" && !final:
			return errors.New("a request with an unknown outcome may still take effect")
		case c.op == "":
			return r.dismissSpares(ctx)
		}
		if c == acknowledged {
			break
		}
		if err := r.sendToVoters(ctx, c); err != nil {
			return err
		}
		acknowledged = c
	}
	return fmt.Errorf("%s %s was acknowledged, but is not listed yet", acknowledged.op, acknowledged.member)
}

// dismissSpares stops the spare nodes, and returns an error unless the original members are listed and respond.
func (r *reconfiguration) dismissSpares(ctx context.Context) error {
	for _, id := range r.movable {
		_, running := r.runningNode(id)
		var err error
		switch {
		case running && r.features.JoinsOnStart && !r.config.Contains(id):
			err = fmt.Errorf("%s was started, but has not joined", id)
		case slices.Contains(r.original, id):
			_, err = r.scene.Status(ctx, id)
		case running:
			err = r.dismiss(ctx, id)
		}
		if err != nil {
			return err
		}
	}
	if !r.config.Equal(membership.Config{Voters: r.original}) {
		return fmt.Errorf("the cluster has %s", r.config)
	}
	return nil
}

// sendToVoters sends a request to the running voters in turn, starting with the leader, for as long as it is refused.
// After an unknown outcome it returns, because a listing may show that the change need not be repeated. That node then
// comes last, so that the next call continues with the others.
func (r *reconfiguration) sendToVoters(ctx context.Context, changes ...change) error {
	c := changes[0]
	if len(r.awaited) > 0 { // another request would hide that it was dropped
		return fmt.Errorf("%s %s was acknowledged, but is not listed yet", r.awaited[0].Op, r.awaited[0].Member)
	}
	if c.op == membership.Add {
		if err := r.awaitReady(ctx, c.member); err != nil {
			return err
		}
	}
	candidates := nemesis.Shuffled(r.runningVoters(), r.scene.Rand)
	if leaders := nemesis.Without(r.scene.View.Leaders(ctx), r.nonMembers()...); len(leaders) > 0 {
		leader := leaders[len(leaders)-1]
		candidates = append([]string{leader}, nemesis.Without(candidates, leader)...)
	}
	err := fmt.Errorf("no voter is running that could be asked to %s %s", c.op, c.member)
	for _, node := range r.turns.Order(candidates) {
		if state, unknown := r.Process(ctx, node); unknown == nil && state.State != "running" {
			continue
		}
		if err = r.send(ctx, 0, node, changes...); ResultOf(err) != membership.Refused {
			r.turns.Record(node, err)
			break
		}
	}
	if _, offline := r.offline[c.member]; offline && err == nil && c.op == membership.Add && len(r.config.Voters) == 1 {
		return r.start(ctx, c.member) // no listing has a majority without it
	}
	return err
}

// request repeats a change until done is true of the members. It starts and stops no node.
func (r *reconfiguration) request(ctx context.Context, c change, done func(membership.Config) bool) error {
	err := nemesis.Eventually(ctx, nemesis.ProofPause, func() error {
		failure := r.sendToVoters(ctx, c)
		if err := r.settle(ctx); err != nil || done(r.config) || r.violation != nil {
			return err
		}
		return cmp.Or(failure, fmt.Errorf("it was acknowledged, but the cluster has %s", r.config))
	})
	return cmp.Or(err, r.violation)
}

// nextChangeToward returns the next request that leads to the given voters, or the zero change. Other members that
// never started are removed first, because they count against the quorum.
func (r *reconfiguration) nextChangeToward(voters []string) change {
	var spares []string
	for _, id := range nemesis.Without(r.config.Members(), voters...) {
		if _, offline := r.offline[id]; offline {
			return change{membership.Remove, id}
		}
		spares = append(spares, id)
	}
	for _, id := range nemesis.Without(voters, r.config.Voters...) {
		_, offline := r.offline[id]
		switch {
		case r.config.Contains(id) && !offline && r.features.Learners:
			return change{membership.Promote, id}
		case r.config.Contains(id) && offline:
		case !r.features.JoinsOnStart:
			return change{membership.Add, id}
		case offline:
			return change{membership.Join, id}
		}
	}
	for _, id := range voters {
		if _, offline := r.offline[id]; offline {
			return change{} // it starts as soon as no request is pending, and the spares must stay until then
		}
	}
	if len(spares) > 0 {
		return change{membership.Remove, spares[0]}
	}
	return change{}
}
