package reconfig

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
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
	err := r.play(ctx, s, leader, &clients)
	unhealed := r.endFailure(ctx)
	healed := time.Now()
	clients.Wait()
	r.extendPending(healed)
	if unhealed != nil {
		return unhealed
	}
	if unrecovered := r.recoverCluster(ctx); unrecovered != nil {
		return errors.Join(unrecovered, err)
	}
	if s.failure == leaderKilled || s == splitMajorities {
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
	if err := errors.Join(r.fail(ctx, leaderKilled, leader, nil, nil), r.recoverCluster(ctx)); err != nil {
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

// A wave is a set of concurrent requests.
type wave struct {
	requests []request
	leader   string
	others   []string      // the followers that get all requests but the first
	delay    time.Duration // before the first request
	spacing  time.Duration // between two requests
}

// appendTime is how long a leader that cannot commit gets to append one request before the next arrives.
const appendTime = 40 * time.Millisecond

// floodAppends is how many times as long it gets for a few large writes.
const floodAppends = 4

// play starts the clients of one round and injects its failure, which it leaves active.
func (r *reconfiguration) play(ctx context.Context, s membershipRace, leader string, clients *sync.WaitGroup) error {
	first := wave{requests: r.chooseRequests(s.aim, leader), leader: leader,
		others: nemesis.Shuffled(nemesis.Without(r.runningVoters(), leader), r.scene.Rand)}
	// Both waves are chosen now, because the clients update the state that the choice depends on.
	later := r.chooseRequests(anyChange, leader)
	if r.features.JoinsOnStart {
		later = first.requests
	}
	if len(first.requests) == 0 {
		nemesis.Pause(ctx, time.Second)
		return nil
	}
	if !s.cutFirst && s.failure == "" {
		r.startWave(ctx, clients, first)
		return nil
	}
	side := r.leaderSide(s, leader, first.requests)
	if s.inherits || s == splitMajorities {
		r.awaitFollower(ctx, side)
	}
	inject := r.race
	if s.cutFirst {
		inject = r.holdOpen
	}
	begun := time.Now()
	if err := inject(ctx, s, side, first, clients); err != nil {
		return err
	}
	if s.failure == leaderKilled || s.failure == leaderPaused {
		side = []string{leader}
	}
	r.changeAtSuccessor(ctx, s, side, later, clients)
	if s != splitMajorities || len(side) == 1 {
		return nil
	}
	// The leader steps down first, so its side needs twice as long to elect.
	nemesis.Pause(ctx, min(time.Since(begun), time.Second+r.failover))
	if !r.hasFollower(side) {
		return nil // only the leader can show how a running node rolls the change back
	}
	cut, _ := r.failure.Now.(*nemesis.Partition)
	return r.fail(ctx, leaderKilled, leader, side, cut)
}

// hasFollower reports whether the second node of a leader's side is a voter.
func (r *reconfiguration) hasFollower(side []string) bool {
	return len(side) > 1 && slices.Contains(r.config.Voters, side[1])
}

// awaitFollower lets the follower on a leader's side recover from the previous race. While it lags, it neither receives
// the change nor can win an election.
func (r *reconfiguration) awaitFollower(ctx context.Context, side []string) {
	if !r.hasFollower(side) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nemesis.ElectionWait+r.failover)
	defer cancel()
	_ = r.scene.AwaitCaughtUp(ctx, side[1]) // the race still fails the leader
}

// race injects the failure at about the time of the requests. Injection takes time, so it starts up to that much
// before them, or slightly after them.
func (r *reconfiguration) race(ctx context.Context, s membershipRace, side []string, w wave,
	clients *sync.WaitGroup) error {
	offset := nemesis.DrawTime(r.scene.Rand, -r.lead[s.failure], 15*time.Millisecond)
	w.delay = max(0, -offset)
	r.startWave(ctx, clients, w)
	nemesis.Pause(ctx, max(0, offset))
	return r.fail(ctx, s.failure, w.leader, side, nil)
}

// holdOpen partitions the leader's side before it sends the requests. A further failure replaces that partition, so
// that a follower that received the leader's last entries can win the election.
func (r *reconfiguration) holdOpen(ctx context.Context, s membershipRace, side []string, w wave,
	clients *sync.WaitGroup) error {
	begun := r.now()
	cut, err := r.cut(ctx, side)
	if err != nil {
		return err
	}
	ended := r.now()
	w.spacing = appendTime
	if s.aim != anyChange {
		w.others = nil // most followers could not forward a request
	}
	r.startWave(ctx, clients, w)
	appends := len(w.requests)
	if writer, writes := r.scene.View.(liveness.Writer); writes && s.inherits && r.hasFollower(side) {
		// The successor must then send the old entries in several messages, and commit none of them before its own.
		appends = max(appends, floodAppends)
		clients.Go(func() {
			nemesis.Pause(ctx, appendTime/2)
			writer.FloodBytes(ctx, w.leader)
		})
	}
	nemesis.Pause(ctx, time.Duration(appends)*appendTime)
	if s.failure == "" {
		return r.provePartition(ctx, cut, w.leader, begun, ended)
	}
	if err := r.fail(ctx, s.failure, w.leader, side, cut); err != nil {
		return err
	}
	before := membership.Cut{Side: strings.Join(side, " "), Start: begun}
	if s.inherits && r.hasFollower(side) {
		before.Favored = side[1]
		err = r.favor(ctx, cut, side[1])
	} else {
		err = cut.Restore(ctx, cut.Left)
	}
	before.End = r.now()
	r.recordCut(before)
	return err
}

// changeAtSuccessor usually waits for a new leader outside the failed side, and sends it requests while those of the
// old leader are still undecided.
func (r *reconfiguration) changeAtSuccessor(ctx context.Context, s membershipRace, side []string, requests []request,
	clients *sync.WaitGroup) {
	rng := r.scene.Rand
	leader := side[0]
	rest := nemesis.Shuffled(nemesis.Without(r.runningVoters(), side...), rng)
	if 2*len(rest) <= len(r.config.Voters) || s.aim == anyChange && rng.IntN(5) == 0 {
		nemesis.Pause(ctx, nemesis.DrawTime(rng, 50*time.Millisecond, 300*time.Millisecond))
		return
	}
	successor := r.awaitLeader(ctx, leader)
	if successor == "" {
		return
	}
	if r.stopsWhenRemoved() {
		requests = slices.DeleteFunc(slices.Clone(requests), func(q request) bool { return q[0].member == successor })
	}
	// The listing shows a lost change before the second wave can repeat it.
	r.startListing(ctx, clients, successor)
	if s != splitMajorities { // a new configuration would replace the one that the old leader must roll back
		r.startWave(ctx, clients, wave{requests: requests, leader: successor, others: nemesis.Without(rest, successor)})
	}
	nemesis.Pause(ctx, nemesis.DrawTime(rng, 200*time.Millisecond, 400*time.Millisecond))
	if s.failure != leaderKilled { // the old leader must not serve a linearizable listing without the new changes
		r.startListing(ctx, clients, leader)
		nemesis.Pause(ctx, 20*time.Millisecond)
	}
}

// startListing records a listing of a node from a client of its own.
func (r *reconfiguration) startListing(ctx context.Context, clients *sync.WaitGroup, node string) {
	clients.Go(func() {
		listing, _ := r.list(ctx, node)
		r.record(listing)
	})
}

// startWave sends each request from a client of its own. A client that a follower refuses tries the leader next, as an
// operator would.
func (r *reconfiguration) startWave(ctx context.Context, clients *sync.WaitGroup, w wave) {
	for i, changes := range w.requests {
		r.clients++
		client := r.clients
		node := w.leader
		if i > 0 && len(w.others) > 0 {
			node = w.others[(i-1)%len(w.others)]
		}
		clients.Go(func() {
			nemesis.Pause(ctx, w.delay+time.Duration(i)*w.spacing)
			err := r.send(ctx, client, node, changes...)
			if node != w.leader && ResultOf(err) == membership.Refused {
				_ = r.send(ctx, client, w.leader, changes...) // the history has the outcome
			}
		})
	}
}
