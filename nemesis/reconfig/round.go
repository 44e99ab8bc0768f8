package reconfig

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/liveness"
)

// round sends conflicting changes while the leader fails, sends more to its successor, heals the failure, and checks
// the resulting members.
func (r *reconfiguration) round(ctx context.Context, s membershipRace) error {
	if !r.settled || r.failure.Now != nil || len(r.offline) > 0 {
		if err := r.recoverCluster(ctx); err != nil || r.violation != nil {
			return err
		}
	}
	leader := r.awaitLeader(ctx, "")
	if leader == "" {
		return nemesis.ErrNoLeader
	}
	if s.aim != anyChange {
		if err := r.prepareVoters(ctx, leader); err != nil || r.violation != nil {
			return err
		}
	}
	if r.stopsWhenRemoved() && r.removeSent[leader] {
		s = membershipRace{} // it may exit at any moment, and could not be restarted
	}
	for _, id := range r.movable {
		if _, offline := r.offline[id]; offline && r.features.JoinsOnStart {
			if err := r.join(ctx, id); err != nil {
				return err
			}
			break
		}
	}
	var clients sync.WaitGroup
	r.clients = 0
	err := r.race(ctx, s, leader, &clients)
	unhealed := r.failure.End(ctx)
	healed := time.Now()
	clients.Wait()
	r.extendPending(healed)
	if unhealed != nil {
		return unhealed
	}
	if unrecovered := r.recoverCluster(ctx); unrecovered != nil {
		return errors.Join(unrecovered, err)
	}
	if s.failure == crashLeader || s == splitMajorities {
		r.listAtRestarted(ctx, leader)
	}
	return cmp.Or(r.holdIfStuck(ctx), err)
}

// holdIfStuck requires a write of the undisturbed members, because the next change, failure or healing could cure a
// cluster that has stopped serving. The only error is errMissed.
func (r *reconfiguration) holdIfStuck(ctx context.Context) error {
	complete := len(nemesis.Without(r.config.Members(), nemesis.IDs(r.Cluster)...)) == 0
	if r.violation != nil || !complete || r.features.JoinsOnStart || !r.consensus || !liveness.CanTest(r.scene) {
		return nil
	}
	traits := cluster.TraitsOf(r.Cluster)
	test := liveness.Test{Scene: r.scene, Connected: r.config.Voters, Situation: "all members were running and connected",
		Grace: liveness.ControlTime + traits.Start + traits.Restart(len(r.config.Voters))}
	if r.stuck = errors.Is(test.Require(ctx, liveness.Write, liveness.Written(r.scene, test.Connected)),
		liveness.ErrMissed); r.stuck {
		return liveness.ErrMissed
	}
	return nil
}

// changeVoters plays calm rounds until the voters differ from the original ones. Random changes sometimes cancel each
// other out, which would leave nothing for restartLeader to test. If nodes join by starting, every round removes a node
// again, so more rounds would not help.
func (r *reconfiguration) changeVoters(ctx context.Context) error {
	for range maxFirstRounds {
		if r.violation != nil || r.features.JoinsOnStart ||
			!r.history.Initial.Equal(membership.Config{Voters: r.config.Voters}) {
			break
		}
		if err := r.round(ctx, membershipRace{}); err != nil {
			return err
		}
	}
	return nil
}

// compactionWait is how long restartLeader lets clients write. A system that takes frequent snapshots then has the
// changes only in a snapshot, and cannot recover the members by replaying its log.
const compactionWait = 2500 * time.Millisecond

// restartLeader tests whether a node recovers members that differ from those in its start command. It sends no changes.
func (r *reconfiguration) restartLeader(ctx context.Context) error {
	if r.violation != nil || r.config.Equal(r.history.Initial) || !nemesis.Pause(ctx, compactionWait) {
		return nil
	}
	leader := r.awaitLeader(ctx, "")
	if leader == "" || r.stopsWhenRemoved() && r.removeSent[leader] { // it may exit at any moment
		return nil
	}
	unkilled := r.beginRace(ctx, []string{leader}).play(ctx, crashLeader)
	if err := errors.Join(unkilled, r.recoverCluster(ctx)); err != nil {
		return err
	}
	r.listAtRestarted(ctx, leader)
	return nil
}

// listAtRestarted checks the members that a node lists after it has recovered them from its disk. The listings that end
// a round come from whichever node responds first, which is seldom the one that is just starting.
func (r *reconfiguration) listAtRestarted(ctx context.Context, node string) {
	if !r.features.LinearizableList || r.violation != nil || !slices.Contains(r.runningVoters(), node) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	// A node that does not respond in time has listed nothing wrong.
	_ = nemesis.Eventually(ctx, nemesis.ProofPause, func() error {
		listing, err := r.list(ctx, node)
		if err == nil {
			r.record(listing)
			r.violation = r.history.Check()
		}
		return err
	})
}

// awaitLeader returns a leader other than former, or "" if there is none in time. It prefers a member to a removed node
// that claims to lead. If the system does not report its leader, it returns a random voter.
func (r *reconfiguration) awaitLeader(ctx context.Context, former string) string {
	if !cluster.TraitsOf(r.Cluster).Leader {
		if voters := nemesis.Shuffled(nemesis.Without(r.runningVoters(), former), r.scene.Rand); len(voters) > 0 {
			return voters[0]
		}
		return ""
	}
	patience := nemesis.ElectionWait + r.failover
	leader := r.scene.AwaitLeaderOtherThan(ctx, patience, append(r.nonMembers(), former)...)
	if leader != "" || former != "" {
		return leader
	}
	// If no member leads, a removed leader may really have stayed in office. It is then the one that has to fail.
	return r.scene.AwaitLeaderOtherThan(ctx, nemesis.StartTime)
}
