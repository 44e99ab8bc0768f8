package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
	"coup/nemesis/liveness"
	"coup/nemesis/primitive"
)

// An episode takes the steps that package roles generates, and tests the cluster before healing it:
//
//  1. It usually partitions, pauses or slows one node, the victim.
//  2. It sends one to three waves of concurrent steps, which prefer the victim, and requires a write after each.
//  3. It fails the largest minority that includes the leader, sometimes during a last step, and lets the victim return.
//  4. It requires a write, that the connected members catch up, and a membership change.
//  5. It heals everything, and requires a write and that all members catch up. It often repeats that after a
//     restart of the victim.
type episode struct {
	*reconfiguration
	rng     nemesis.Rand
	roles   roles.Model
	begun   time.Time
	victim  string                  // empty if there is none
	paused  nemesis.Successive      // the victim, if it is paused
	network *nemesis.Partition      // the links that are cut at the moment
	faults  *nemesis.CompositeFault // everything that has to be healed
	racing  sync.WaitGroup          // the step that races with the failure of the minority
	deposed string                  // a leader that was deposed during a transfer
	suspect string                  // a leader that has left a step unanswered without a reason
}

const (
	// The victim stays away for a time between these two. A long absence makes it campaign, or miss a snapshot.
	shortestAbsence = 200 * time.Millisecond
	longestAbsence  = 3 * time.Second
	// One demoted victim in campaignsEvery stays away for campaignTime instead.
	campaignsEvery, campaignTime = 2, 15 * time.Second
	// slowFrom is the age of the run from which episodes have their slow variations.
	slowFrom = 30 * time.Second
	// A member moves before one episode in movesEvery, and the victim is slow in one of slowsEvery.
	movesEvery, slowsEvery = 4, 6
	// One episode in waitsEvery keeps the minority down for silenceTime.
	waitsEvery = 4
	// One episode in restartsEvery ends with a restart of the victim.
	restartsEvery = 2
	// slowSync is how long each fsync of a slow node takes.
	slowSync = 150 * time.Millisecond
)

// episodeStream returns a source of its own, so that the timing of one episode does not affect the choices of the next.
func episodeStream(seed int) nemesis.Rand { return rand.New(rand.NewPCG(uint64(seed), 0)) }

// hasTime reports whether an episode may take long. A short run gets its only one from concurrent-reconfig.
func (r *reconfiguration) hasTime() bool { return r.name == ChangeRoles && r.now() > slowFrom }

// playEpisode plays one episode. If it returns an error, a part of it may still be active in r.failure.
func (r *reconfiguration) playEpisode(ctx context.Context) (err error) {
	defer func() { r.stuck = errors.Is(err, liveness.ErrMissed) }()
	rng := episodeStream(r.scene.Rand.IntN(1 << 30))
	if err := r.prepareRoles(ctx); err != nil || r.violation != nil {
		return err
	}
	if err := r.controlEpisode(ctx); err != nil {
		return err
	}
	if rng.IntN(movesEvery) == 0 && r.hasTime() {
		if err := r.moveMember(ctx, rng); err != nil || r.violation != nil {
			return err
		}
	}
	e := &episode{reconfiguration: r, rng: rng, roles: r.model(), begun: time.Now(),
		network: &nemesis.Partition{Executor: r.Executor, Network: r.Cluster.(cluster.Partitioner),
			Nodes: nemesis.IDs(r.Cluster)}}
	e.faults = nemesis.Compose(r.Cluster, e.network)
	r.failure.Now = e.faults
	r.clients = 0
	if rng.IntN(interruptsEvery) == 0 && r.hasTime() && r.features.Transfers && !r.stopsWhenRemoved() {
		err = e.interruptTransfer(ctx)
	} else {
		err = e.play(ctx)
	}
	if errors.Is(err, liveness.ErrMissed) {
		e.racing.Wait()
		return err
	}
	unhealed := r.endFailure(ctx)
	healed := time.Now()
	e.racing.Wait()
	r.extendPending(healed)
	if err = cmp.Or(err, unhealed); err != nil {
		return err
	}
	return e.testAfterHealing(ctx)
}

// play takes the first four steps of an episode.
func (e *episode) play(ctx context.Context) error {
	leader, err := e.leader(ctx)
	if err != nil {
		return err
	}
	if err := e.disconnectVictim(ctx, leader); err != nil {
		return err
	}
	if e.victim == "" { // a slow one may have taken over
		if leader, err = e.leader(ctx); err != nil {
			return err
		}
	}
	returns := time.Now().Add(min(nemesis.DrawTime(e.rng, shortestAbsence, longestAbsence),
		nemesis.DrawTime(e.rng, shortestAbsence, longestAbsence)))
	for _, send := range e.chooseWaves() {
		send(ctx, leader)
		// The failure of a leader could cure it, so it must first show that the steps have left it able to write.
		test := e.test(strings.Fields(e.victim), "unreachable")
		if err := test.Require(ctx, liveness.Write, liveness.Written(e.scene, test.Connected)); err != nil {
			return err
		}
		if leader, err = e.leader(ctx); err != nil {
			return err
		}
	}
	if e.letsVictimCampaign() {
		returns = time.Now().Add(campaignTime)
	}
	nemesis.Pause(ctx, time.Until(returns))
	down, kind, err := e.failMinority(ctx, leader)
	if err != nil {
		return err
	}
	test, downSince := e.test(down, kind), time.Now()
	if err := test.RequireProgress(ctx, e.replicas(e.roles)); err != nil {
		return err
	}
	// The only episode of a short run always waits.
	if waits := e.rng.IntN(waitsEvery) == 0 || e.name != ChangeRoles; waits && len(down) > 0 {
		if err := test.RequireLastingService(ctx, downSince); err != nil {
			return err
		}
	}
	return e.requireRemoval(ctx, test, down)
}

// letsVictimCampaign reports whether a victim that has lost its vote without knowing it stays away for campaignTime.
// Its term may then be far ahead when it returns.
func (e *episode) letsVictimCampaign() bool {
	chosen := e.rng.IntN(campaignsEvery) == 0
	return chosen && e.hasTime() && e.paused.Now == nil && e.roles.Demoted(e.victim)
}

// test returns the test of all nodes but those that are down. TCP may wait as long as a link was cut to retransmit.
func (e *episode) test(down []string, kind string) liveness.Test {
	connected := nemesis.Without(nemesis.IDs(e.Cluster), down...)
	return liveness.Test{Scene: e.scene, Connected: connected, Situation: liveness.Situation(down, kind, connected),
		Grace: time.Since(e.begun)}
}

// leader waits for a leader other than the victim, and prefers one that certainly is a voter.
func (e *episode) leader(ctx context.Context) (string, error) {
	others := append(nemesis.Without(nemesis.IDs(e.Cluster), e.roles.Voters()...), e.victim)
	leader := e.scene.AwaitLeaderOtherThan(ctx, time.Second+e.failover, others...)
	if leader == "" { // a node whose role is uncertain may be in office
		leader = e.scene.AwaitLeaderOtherThan(ctx, liveness.ControlTime, e.victim)
	}
	if leader == "" {
		return "", nemesis.ErrNoLeader
	}
	return leader, nil
}

// cutOff changes the partition, so that exactly the given nodes are cut off.
func (e *episode) cutOff(ctx context.Context, side []string) error {
	return e.cutOnly(ctx, nemesis.Between(side, nemesis.Without(e.network.Nodes, side...)))
}

// cutOnly changes the partition, so that exactly the given links are cut.
func (e *episode) cutOnly(ctx context.Context, links []cluster.Link) error {
	e.network.Links = append(e.network.Links, nemesis.LinksWithout(links, e.network.Links)...)
	_, err := e.network.Become(ctx, links)
	return err
}

// halt kills or pauses nodes.
func (e *episode) halt(ctx context.Context, action primitive.Action, nodes []string) (nemesis.Installed, error) {
	injected, outcome := action.Hit(ctx, e.Cluster, nodes)
	if injected != nil {
		e.faults.Parts = append(e.faults.Parts, injected)
	}
	if outcome.Result != nemesis.ResultInstalled {
		return nil, errors.New(outcome.Reason)
	}
	return injected, nil
}

// disconnectVictim chooses the victim, and partitions, pauses or slows it.
func (e *episode) disconnectVictim(ctx context.Context, leader string) (err error) {
	pauses := e.rng.IntN(4) == 0
	if e.victim = e.roles.Victim(e.rng, leader); !slices.Contains(e.network.Nodes, e.victim) {
		e.victim = ""
		return nil
	}
	if e.rng.IntN(slowsEvery) == 0 && e.slowDisk(ctx, e.victim, slowSync) == nil {
		return e.outrunVictim(ctx, leader)
	}
	failure := membership.Failure{Kind: LeaderPartitioned, Node: e.victim, Follower: true, Start: e.now()}
	if pauses {
		failure.Kind = leaderPaused
		e.paused.Now, err = e.halt(ctx, primitive.Freezing, []string{e.victim})
	} else {
		err = e.cutOff(ctx, []string{e.victim})
	}
	if failure.End = e.now(); err == nil {
		e.recordFailure(failure)
	}
	return err
}

// outrunVictim sends steps faster than a victim with a slow disk can apply them, and then makes it the leader. The rest
// of the episode has no victim.
func (e *episode) outrunVictim(ctx context.Context, leader string) error {
	begun := e.now()
	e.recordFailure(membership.Failure{Kind: followerSlowed, Node: e.victim, Follower: true, Start: begun, End: begun})
	for range mostWaves {
		e.sendWave(ctx, leader)
	}
	if e.features.Transfers && slices.Contains(e.roles.Voters(), e.victim) {
		_ = e.send(ctx, 1, leader, change{membership.Transfer, e.victim}) // the history has the outcome
		nemesis.Pause(ctx, slowSync)
	}
	healing := e.now()
	err := e.restoreDisk(ctx, e.victim)
	e.recordHealing(healing)
	e.victim = ""
	return err
}

// failMinority fails the largest minority with the leader, and only then lets the victim return, so that this leader
// cannot bring it up to date.
func (e *episode) failMinority(ctx context.Context, leader string) (down []string, kind string, err error) {
	kind = []string{LeaderPartitioned, LeaderPartitioned, leaderKilled, leaderPaused}[e.rng.IntN(4)]
	if e.stopsWhenRemoved() {
		kind = LeaderPartitioned // a node that is removed meanwhile would exit as soon as it runs again
	}
	if leader != e.suspect { // whose failure could cure it
		if e.rng.IntN(2) == 0 {
			if err := e.raceStep(ctx, leader); err != nil {
				return nil, "", err
			}
		}
		down = e.roles.Minority(e.rng, leader, e.victim)
	}
	begun := e.now()
	// The kernel of a halted node would still deliver what that node has sent to the victim.
	links := nemesis.Between(down, strings.Fields(e.victim))
	switch {
	case len(down) == 0:
	case kind == leaderKilled:
		_, err = e.halt(ctx, primitive.Killing, down)
	case kind == leaderPaused:
		_, err = e.halt(ctx, primitive.Freezing, down)
	default:
		links = nemesis.Between(down, nemesis.Without(e.network.Nodes, down...))
	}
	if err == nil {
		err = e.cutOnly(ctx, links)
	}
	if err == nil {
		err = e.paused.End(ctx)
	}
	if err != nil {
		return nil, "", err
	}
	e.recordHealing(begun)
	if len(down) > 0 {
		e.recordFailure(membership.Failure{Kind: kind, Node: leader, With: strings.Join(down[1:], " "), Start: begun,
			End: e.now()})
	}
	return down, kind, nil
}

// requireRemoval requires the connected nodes to remove a member. Until a removal has worked once, the client may be
// to blame for one that fails.
func (e *episode) requireRemoval(ctx context.Context, test liveness.Test, down []string) error {
	step, ok := e.roles.Removal(down)
	if !ok {
		return nil
	}
	voters := nemesis.Without(e.roles.Steady(), down...)
	e.roles = e.roles.After(step, membership.Unknown)
	attempts := 0
	attempt := func() error {
		if attempts > 0 {
			nemesis.Pause(ctx, restorePause)
		}
		at := voters[attempts%len(voters)]
		if leaders := nemesis.Without(e.scene.View.Leaders(ctx), down...); len(leaders) > 0 && attempts%4 < 3 {
			at = leaders[len(leaders)-1]
		}
		attempts++
		err := e.send(ctx, 0, at, requestFor(step)...)
		if err == nil {
			return nil
		}
		// An earlier attempt may have taken effect, and some systems refuse to remove a stranger.
		if listing, unlisted := e.list(ctx, at); unlisted == nil && !listing.Listed.Contains(step.Node) {
			return nil
		}
		return fmt.Errorf("the last request was to remove %s (%s)", step.Node, nemesis.SummarizeError(err))
	}
	if !e.hasRemoved() {
		return liveness.Expect(ctx, e.scene, attempt)
	}
	return test.Require(ctx, liveness.Change, attempt)
}

// hasRemoved reports whether the system has acknowledged a removal during this fault.
func (a *adminClients) hasRemoved() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(a.history.Requests, func(r membership.Request) bool {
		return r.Op == membership.Remove && r.Result == membership.OK && !r.Continued
	})
}

// testAfterHealing requires progress of all members, including those that have just returned.
func (e *episode) testAfterHealing(ctx context.Context) error {
	disturbed := time.Since(e.begun)
	if err := e.recoverCluster(ctx); err != nil || e.violation != nil {
		return err
	}
	traits := cluster.TraitsOf(e.Cluster)
	// A step that is still pending may yet remove a node that is listed now.
	members := nemesis.Without(e.replicas(e.model()), nemesis.Without(e.members(), e.replicas(e.roles)...)...)
	test := liveness.Test{Scene: e.scene, Connected: e.members(), Situation: "every node had returned",
		Grace: disturbed + traits.Start + traits.Restart(len(members))}
	if err := test.RequireProgress(ctx, members); err != nil {
		return err
	}
	if e.deposed != "" {
		return e.reinstate(ctx, test)
	}
	return e.restartVictim(ctx, test, members)
}

// restartVictim may restart the victim, which must then catch up again. It has just learned of the changes, perhaps
// from a snapshot, and the next ones would repair what it has saved wrongly.
func (e *episode) restartVictim(ctx context.Context, test liveness.Test, members []string) error {
	chosen := e.rng.IntN(restartsEvery) == 0 && e.name == ChangeRoles
	if !chosen || !slices.Contains(members, e.victim) || e.stopsWhenRemoved() && e.removeSent[e.victim] {
		return nil
	}
	leader, _ := nemesis.CurrentLeader(ctx, e.scene.View)
	failure := membership.Failure{Kind: leaderKilled, Node: e.victim, Follower: e.victim != leader, Start: e.now()}
	killed, outcome := primitive.Killing.Hit(ctx, e.Cluster, []string{e.victim})
	if e.failure.Now = killed; outcome.Result != nemesis.ResultInstalled {
		return errors.New(outcome.Reason)
	}
	failure.End = e.now()
	e.recordFailure(failure)
	if err := e.recoverCluster(ctx); err != nil || e.violation != nil {
		return err
	}
	e.listAtRestarted(ctx, e.victim)
	test.Situation = e.victim + " had been restarted"
	return test.RequireProgress(ctx, members)
}
