package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

// proveEffect shows that membership changes affect the quorum, before the rounds rely on what the system lists. It
// replaces one or two voters with a spare node, which leaves an odd number, and lets the cluster serve with only a
// majority of them. It comes first, because no request can still be pending then.
func (r *reconfiguration) proveEffect(ctx context.Context) (test QuorumTest, err error) {
	spares, fixed := nemesis.Without(r.movable, r.original...), nemesis.Without(r.original, r.movable...)
	// Removing the leader would cost an election, and some systems refuse it.
	removed := nemesis.Without(slices.Concat(r.movable, fixed), append(spares, r.scene.Leader)...)[:2-len(r.original)%2]
	voters := append(nemesis.Without(r.original, removed...), spares[0])
	if err := CanProveQuorum(r.scene, r.original, voters); err != nil {
		return test, err
	}
	// Only movable nodes are wiped and started again, but the rounds rely on the others being voters.
	borrowed := nemesis.Without(removed, r.movable...)
	r.movable = slices.Concat(r.movable, borrowed)
	defer func() {
		r.movable = slices.DeleteFunc(r.movable, func(id string) bool {
			return slices.Contains(borrowed, id) && slices.Contains(r.runningVoters(), id)
		})
	}()
	r.replaceAtOnce(ctx, spares[:1], removed)
	if err := r.moveTo(ctx, voters); err != nil {
		return test, err
	}
	test, err = ProveQuorum(ctx, r.scene, r.original, voters, &r.failure)
	if len(borrowed) > 0 {
		if unrestored := r.moveTo(ctx, r.original); unrestored != nil {
			return test, unrestored
		}
	}
	return test, err
}

// replaceAtOnce asks for several additions and removals in one request, if the system allows that. [reach] does
// whatever is left.
func (r *reconfiguration) replaceAtOnce(ctx context.Context, add, remove []string) {
	var changes request
	for _, id := range nemesis.Without(add, r.config.Members()...) {
		changes = append(changes, change{membership.Add, id})
	}
	for _, id := range remove {
		if r.config.Contains(id) {
			changes = append(changes, change{membership.Remove, id})
		}
	}
	if len(changes) < 2 || !r.features.Replaces || r.stopsWhenRemoved() {
		return
	}
	const tries = 5 // a refusal may only mean that there is no leader yet
	for range tries {
		if ResultOf(r.sendToVoters(ctx, changes...)) != membership.Refused || !nemesis.Pause(ctx, nemesis.ProofPause) {
			return
		}
	}
}

// moveTo is like reach, but gives up after the time that the nodes may take to start.
func (r *reconfiguration) moveTo(ctx context.Context, voters []string) error {
	traits := cluster.TraitsOf(r.Cluster)
	start := max(nemesis.StartTime, traits.Start) + traits.Restart(len(voters))
	ctx, cancel := context.WithTimeout(ctx, min(start, Patience/2)+2*r.failover)
	defer cancel()
	return r.reach(ctx, voters)
}

// reach changes one member at a time until the given nodes are the voters, and all of them have been started.
func (r *reconfiguration) reach(ctx context.Context, voters []string) error {
	err := nemesis.Eventually(ctx, nemesis.ProofPause, func() error {
		for {
			if err := r.recoverCluster(ctx); err != nil || r.violation != nil {
				return err
			}
			c := r.nextChangeToward(voters)
			joining := slices.IndexFunc(voters, func(id string) bool {
				_, offline := r.offline[id]
				return r.features.JoinsOnStart && !offline && !r.config.Contains(id)
			})
			switch starting := nemesis.Without(r.config.Voters, nemesis.IDs(r.Cluster)...); {
			case joining >= 0:
				return fmt.Errorf("%s has not joined yet", voters[joining])
			case c.op == membership.Join:
				return cmp.Or(r.join(ctx, c.member), fmt.Errorf("%s has not joined yet", c.member))
			case len(starting) > 0:
				return fmt.Errorf("%s has not started yet", starting[0])
			case c.op == "" && r.mayStillChange():
				return errors.New("a request with an unknown outcome may still take effect")
			case c.op == "":
				return nil
			}
			if err := r.sendToVoters(ctx, c); err != nil {
				return err
			}
			if err := r.settle(ctx); err != nil {
				return err
			}
			if r.nextChangeToward(voters) == c {
				return fmt.Errorf("%s %s was acknowledged, but is not listed yet", c.op, c.member)
			}
		}
	})
	if err != nil {
		return fmt.Errorf("the cluster could not be given the %s: %w", membership.Config{Voters: voters}, err)
	}
	return r.violation
}
