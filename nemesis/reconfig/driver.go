package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/script"
	"coup/nemesis/turns"
)

// This file has the one driver that changes and restores the members, and records each request for package membership
// to check. The fault concurrent-reconfig makes it send conflicting changes in rounds while the leader fails.
//
// After one or two spare nodes have started, each round has these steps:
//
//  1. Two or three admin clients send membership changes to different nodes at the same time. A change adds a node,
//     removes a node, or promotes a learner (a member without a vote) to a voter. The changes may concern different
//     nodes, or conflict over the same node. If a follower refuses a change, the client sends it to the leader.
//  2. In most rounds, coup kills, pauses or partitions the leader. It often first partitions the leader from the
//     majority, so that it can append a change to its log but cannot commit it. races.go has their scripts.
//  3. In most rounds, the clients ask the new leader for the member list and send it more changes.
//  4. coup restores the failed leader and asks the nodes for the member list. If it killed the leader and the system's
//     member list is linearizable, it also queries that node after its restart. It then checks all requests so far.
//
// If the changes have canceled each other out, coup sends more. Once the members differ from the original ones, it lets
// clients write for a few seconds, and kills and restarts the leader once more without sending a change. The node must
// recover the new members from its log or its snapshot, and must not take them from its start command.
//
// coup limits which nodes it removes. It always keeps at least two of the original members. In some systems, a node
// exits when it is removed. For such a system, coup removes so few nodes that the cluster keeps a quorum under any
// combination of the changes.

const (
	// maxFirstRounds is how many rounds installation may take to do everything that the fault's proof requires.
	maxFirstRounds = 10
	// faultFreeRounds is how many of them have no leader failure.
	faultFreeRounds = 3
	// restoreTime bounds the first attempt to restore the original members, in addition to the system's failover time.
	// restoreRetryTime bounds each later one. All attempts must fit in the fault's Patience, or the run would end without
	// the reason and without the latest requests.
	restoreTime      = 40 * time.Second
	restoreRetryTime = 8 * time.Second
	// restorePause is the time between two steps of that attempt.
	restorePause = 200 * time.Millisecond
)

// reconfiguration is an active concurrent-reconfig fault, or the state of a [Driver] or a [Held].
type reconfiguration struct {
	nemesis.Executor
	*adminClients
	scene    *nemesis.Scene
	grower   cluster.Grower
	original []string // the members before the fault
	movable  []string // the nodes whose membership may change; all others remain voters
	spared   []string // the movable nodes that are not to be started or restarted yet
	unready  []string // the nodes that were started with an empty disk, and may not be ready to be added
	graceful bool     // the nodes that are dismissed get SIGTERM, and keep their disks
	turns    turns.Queue

	newPlayer NewPlayer
	deck      []membershipRace       // the scenarios that have not been played since the last shuffle
	failure   nemesis.Successive     // the active race, or test of the quorum
	parts     []nemesis.ScriptAction // of all races so far
	// lead is how long each form of step took last time.
	lead             map[script.Form]time.Duration
	clients          int  // how many admin clients the current round has started
	acknowledged     int  // how many changes were acknowledged before the first round
	restoring        bool // Heal has been called
	reportedRequests int  // how much of the history the installation event holds
	reportedFailures int
	roundError       error // of the first round that failed after the fault was proven

	unannounced string // a member whose new address the cluster has not acknowledged yet
	consensus   bool   // a connected majority must make progress
	stuck       bool   // the cluster has missed a goal
}

func newReconfiguration(s *nemesis.Scene) *reconfiguration {
	grower, _ := s.Cluster.(cluster.Grower) // a transfer needs none
	return &reconfiguration{Cluster: s.Cluster, adminClients: newAdminClients(s),
		scene: s, grower: grower, original: nemesis.IDs(s.Cluster), lead: map[script.Form]time.Duration{}}
}

// assumeOriginal takes all nodes for the voters without asking them, and returns r.
func (r *reconfiguration) assumeOriginal(s setting) *reconfiguration {
	r.config = membership.Config{Voters: r.original}
	r.history.Initial = r.config
	r.settled = true
	r.setting = s
	return r
}

// include makes nodes movable.
func (r *reconfiguration) include(nodes ...string) {
	r.movable = append(nemesis.Without(r.movable, nodes...), nodes...)
}

// begin lists the members and starts the spare nodes. If that fails, it returns the result of the injection.
func (r *reconfiguration) begin(ctx context.Context) (_ nemesis.Installed, _ nemesis.Outcome, ok bool) {
	nemesis.Pause(ctx, StragglerWait(r.scene))
	if err := r.ProveWithin(ctx, nemesis.ProofTime+r.failover, r.checkInitial); err != nil {
		return nil, nemesis.Skipped(err), false
	}
	r.consensus = liveness.OwesProgress(ctx, r.scene)
	if err := r.chooseMovable(ctx); err != nil {
		if r.Heal(ctx).Result == nemesis.ResultHealed {
			return nil, nemesis.Skipped(err), false
		}
		return r, nemesis.Outcome{Targets: r.movable}.Unless(err), false
	}
	return nil, nemesis.Outcome{}, true
}

func installReconfiguration(ctx context.Context, s *nemesis.Scene,
	newPlayer NewPlayer) (nemesis.Installed, nemesis.Outcome) {
	begun := time.Now()
	r := newReconfiguration(s)
	r.newPlayer = newPlayer
	if installed, outcome, ok := r.begin(ctx); !ok {
		return installed, outcome
	}
	// The rounds are played even if the changes have no effect, because they may show why.
	quorum, ineffective := r.proveEffect(ctx)
	r.permanent = nemesis.Without(r.original, r.movable...)
	if ineffective == nil {
		r.removeLeader(ctx)
	}
	r.acknowledged = r.history.Stats().OK
	var err error
	for round := 0; round < maxFirstRounds && r.violation == nil && !r.stuck && ctx.Err() == nil; round++ {
		// The calm rounds come first, because they are quick and leave no request undecided, so that every response is
		// checked exactly. They also change the members before a node has to recover them from its disk.
		next := membershipRace{}
		if round >= faultFreeRounds && r.history.Stats().Interrupted == 0 {
			next = provingRaces[(round-faultFreeRounds)%len(provingRaces)]
		}
		if err = r.round(ctx, next); err != nil {
			break
		}
		if err = r.unproven(); err == nil {
			r.roundError = r.attack(ctx, begun)
			break
		}
	}
	outcome := r.report()
	if outcome = WithQuorum(outcome, quorum, ineffective); outcome.Result != nemesis.ResultInstalled {
		return r, outcome
	}
	if r.stuck { // the run has recorded the outage
		return r, outcome
	}
	return r, outcome.Unless(cmp.Or(err, r.unproven()))
}

// removeLeader asks the leader to remove itself, if it is movable, and gives it time to step down. Random changes
// seldom hit the leader, and the next change or failure would hide one that stays in office.
func (r *reconfiguration) removeLeader(ctx context.Context) {
	if r.violation != nil || r.stopsWhenRemoved() || !cluster.TraitsOf(r.Cluster).Leader {
		return
	}
	leader := r.awaitLeader(ctx, "")
	if !slices.Contains(r.movable, leader) {
		return
	}
	if err := r.send(ctx, 0, leader, change{membership.Remove, leader}); ResultOf(err) != membership.Refused {
		r.awaitLeader(ctx, leader)
		r.roundError = r.holdIfStuck(ctx)
	}
}

// attack plays the first scenarios, as far as the fault that began at the given time leaves room for them, and restarts
// the leader with changed members.
func (r *reconfiguration) attack(ctx context.Context, begun time.Time) error {
	for _, s := range firstRaces {
		if r.violation != nil || time.Since(begun)+2*r.failover > Patience/2 {
			break
		}
		if err := r.round(ctx, s); err != nil {
			return err
		}
	}
	if err := r.changeVoters(ctx); err != nil {
		return err
	}
	return r.restartLeader(ctx)
}

var errOtherVoters = errors.New("the nodes are")

// checkInitial returns an error unless exactly the running nodes are voters.
func (r *reconfiguration) checkInitial(ctx context.Context) error {
	r.leaderLists = false
	listing, err := r.currentMembers(ctx)
	if err != nil && r.onlyLeaderLists(ctx, r.scene) {
		r.leaderLists = true
		listing, err = r.currentMembers(ctx)
	}
	if err != nil {
		return err
	}
	if !listing.Listed.Equal(membership.Config{Voters: r.original}) {
		return fmt.Errorf("%s lists %s, but %w %v", listing.Node, listing.Listed, errOtherVoters, r.original)
	}
	r.history.Initial, r.config, r.settled = *listing.Listed, *listing.Listed, true
	return nil
}

// chooseMovable picks the members that may be removed, and prepares the spare nodes that may be added. At least two
// members are never touched. If removed nodes stop for good, the untouched members are a majority of every possible
// configuration, so that no sequence of requests can cost the cluster its quorum permanently.
func (r *reconfiguration) chooseMovable(ctx context.Context) error {
	n, rng := len(r.original), r.scene.Rand
	members, spares := min(3, n-2), 1
	if r.stopsWhenRemoved() {
		members = min(1, n-3)
	}
	if _, bounded := r.Cluster.(cluster.Bounded); !bounded && members <= 1 && n == 3 {
		spares = 2
	}
	r.movable = nemesis.Shuffled(nemesis.Without(r.original, r.scene.Leader), rng)[:members]
	if !r.stopsWhenRemoved() && (rng.IntN(2) == 0 || members > 1) {
		r.movable[0] = r.scene.Leader
	}
	_, err := r.prepareSpares(ctx, spares)
	return err
}

// prepareSpares makes new movable nodes, and waits until they can be added. It returns their IDs even after an error.
func (r *reconfiguration) prepareSpares(ctx context.Context, count int) (ids []string, _ error) {
	var started []cluster.Node
	for range count {
		spare, err := r.prepareSpare(ctx)
		if err != nil {
			return ids, fmt.Errorf("start a spare node: %w", err)
		}
		r.movable = append(r.movable, spare.ID)
		ids = append(ids, spare.ID)
		started = append(started, spare)
	}
	return ids, r.awaitJoinable(ctx, started)
}

// prepareSpare starts a new node, or only reserves it if its start depends on its membership.
func (r *reconfiguration) prepareSpare(ctx context.Context) (cluster.Node, error) {
	if !r.software.AddedFirst() && !r.features.JoinsOnStart {
		return r.grower.Add(ctx, "")
	}
	spare, err := cluster.Reserve(ctx, r.grower)
	if err == nil {
		r.offline[spare.ID] = spare
	}
	return spare, err
}

// awaitJoinable waits until spare nodes, which start up side by side, can be added.
func (r *reconfiguration) awaitJoinable(ctx context.Context, spares []cluster.Node) error {
	waiter, waits := r.software.(JoinWaiter)
	if !waits {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, nemesis.StartTime)
	defer cancel()
	for _, spare := range spares {
		if err := waiter.AwaitJoinable(ctx, spare); err != nil {
			return fmt.Errorf("wait until %s can be added: %w", spare.ID, err)
		}
	}
	return nil
}

// unproven returns the conditions that the fault has yet to meet before it counts as installed.
func (r *reconfiguration) unproven() error {
	switch stats := r.history.Stats(); {
	case stats.OK == r.acknowledged:
		return fmt.Errorf("no membership change was acknowledged; the last error was: %w",
			cmp.Or(r.lastError, errors.New("no change could be sent")))
	case stats.Overlapping == 0:
		return errors.New("no two membership changes overlapped")
	case stats.Interrupted == 0:
		return errors.New("the leader never failed while a membership change was in flight")
	}
	return nil
}

// outcome returns the evidence, with the part of the history that the installation event does not hold.
func (r *reconfiguration) outcome(result nemesis.Result) nemesis.Outcome {
	part := r.history
	part.Requests = slices.Clone(part.Requests[r.reportedRequests:])
	part.Failures = slices.Clone(part.Failures[r.reportedFailures:])
	part.Disagreements = r.differing.take()
	return nemesis.Outcome{Result: result, Targets: r.movable, Membership: &part,
		Members: &cluster.Members{Voters: r.config.Voters, Learners: r.config.Learners}}
}

// report returns the outcome of the injection.
func (r *reconfiguration) report() nemesis.Outcome {
	outcome := r.outcome(nemesis.ResultInstalled)
	r.reportedRequests, r.reportedFailures = len(r.history.Requests), len(r.history.Failures)
	return outcome
}

// healed returns the evidence for an attempt to heal the fault.
func (r *reconfiguration) healed() nemesis.Outcome {
	outcome := r.outcome(nemesis.ResultHealed)
	outcome.Parts = slices.Clone(r.parts)
	return outcome
}

// Rest implements Periodic.
func (r *reconfiguration) Rest() time.Duration {
	if r.violation != nil || r.stuck {
		return -1
	}
	return nemesis.DrawTime(r.scene.Rand, 50*time.Millisecond, 400*time.Millisecond)
}

// Violation returns the violation that the fault has found in its own requests so far, or nil.
func (r *reconfiguration) Violation() error {
	if errors.As(r.violation, new(*membership.Violation)) {
		return r.violation
	}
	return nil
}

// Act implements Periodic. If a round fails, the next round or Heal repairs the cluster, and Heal reports the
// failure.
func (r *reconfiguration) Act(ctx context.Context) {
	err := r.round(ctx, r.nextScenario())
	if r.roundError == nil && ctx.Err() == nil {
		r.roundError = err
	}
}

// recoverCluster heals the leader failure, waits until the members are known, and starts and stops nodes to match.
func (r *reconfiguration) recoverCluster(ctx context.Context) error {
	if err := r.announceMove(ctx); err != nil {
		return err
	}
	if err := r.failure.End(ctx); err != nil {
		return err
	}
	if err := r.restartExited(ctx); err != nil {
		return err
	}
	if err := r.settle(ctx); err != nil {
		return err
	}
	for _, id := range r.movable {
		if err := r.matchProcess(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// restartExited restarts the unmovable nodes that have exited, because the runner restarts none while a fault acts. It
// still reports the exit, and a node that cannot start.
func (r *reconfiguration) restartExited(ctx context.Context) error {
	if r.setting != alone {
		return r.scene.RestartExitedLeaders(ctx, slices.Concat(r.movable, r.spared)...)
	}
	for _, id := range nemesis.Without(nemesis.IDs(r.Cluster), r.movable...) {
		if err := r.Revive(ctx, id); err != nil {
			return fmt.Errorf("restart %s: %w", id, err)
		}
	}
	return nil
}

// matchProcess wipes a node that was removed and cannot rejoin with its data, and starts a node that was added before
// its first start.
func (r *reconfiguration) matchProcess(ctx context.Context, id string) error {
	member := r.config.Contains(id)
	if r.stopsWhenRemoved() && r.removeSent[id] && !member {
		if err := r.wipe(ctx, id); err != nil {
			return err
		}
	}
	if member && !r.mayStillChange() && !r.awaitsListing(change{membership.Remove, id}) {
		delete(r.removeSent, id)
		forbidExit(r.Cluster, id)
	}
	if slices.Contains(r.spared, id) {
		return nil
	}
	if _, running := r.runningNode(id); running && member && !r.removeSent[id] {
		if err := r.revive(ctx, id); err != nil {
			return fmt.Errorf("restart %s: %w", id, err)
		}
	}
	if _, offline := r.offline[id]; !offline || r.features.JoinsOnStart {
		return nil
	}
	if !r.software.AddedFirst() {
		return r.start(ctx, id)
	}
	// Such a node is told who its peers are, and may refuse to start if the members differ from that.
	others := nemesis.Without(r.config.Members(), id)
	if !member || r.mayStillChange() || !(membership.Config{Voters: others}).Equal(
		membership.Config{Voters: nemesis.IDs(r.Cluster)}) {
		return nil
	}
	if err := r.start(ctx, id); err != nil {
		return err
	}
	return r.scene.AwaitResponse(ctx, id)
}

// revive restarts a dead node, unless another fault keeps it down.
func (r *reconfiguration) revive(ctx context.Context, id string) error {
	state, err := r.Process(ctx, id)
	if err != nil || state.State != "dead" {
		return err
	}
	if v, overlaps := r.scene.View.(ExclusiveView); overlaps && v.IsClaimed(id) {
		return nil
	}
	return r.Revive(ctx, id)
}

// wipe kills a node that is no member, and empties its disk, unless it is offline. It keeps its address.
func (r *reconfiguration) wipe(ctx context.Context, id string) error {
	node, running := r.runningNode(id)
	if !running {
		return nil
	}
	if err := r.dismiss(ctx, id); err != nil {
		return fmt.Errorf("stop the removed node %s: %w", id, err)
	}
	r.offline[id] = cluster.Node{ID: id, Address: node.Address, Wiped: node.Wiped + 1}
	delete(r.removeSent, id)
	return nil
}

// dismiss ends a node's process, and deletes the node from the environment. The caller must have verified that the node
// is not a member.
func (r *reconfiguration) dismiss(ctx context.Context, id string) error {
	end := r.Cluster.(cluster.Killer).Kill
	if r.graceful {
		end = r.Cluster.(cluster.Stopper).Stop
	}
	state, err := r.Process(ctx, id)
	if err == nil && state.State != "dead" {
		err = r.EndProcess(ctx, nemesis.DismissAction, id, end)
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) { // it may have exited in the meantime
		return err
	}
	forbidExit(r.Cluster, id)
	return r.grower.Remove(ctx, id, !r.graceful)
}

// forbidExit ends the permit that a removal has given a node, if that covers any exit.
func forbidExit(c cluster.Cluster, id string) {
	if e, can := c.(cluster.ExitExplainer); can && RemovalStops(c) {
		e.ExpectExit(id, "")
	}
}

// start starts an offline node with an empty disk.
func (r *reconfiguration) start(ctx context.Context, id string) error {
	if _, err := r.grower.Add(ctx, id); err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	delete(r.offline, id)
	r.unready = append(r.unready, id)
	return nil
}

// awaitReady precedes a request to add a node that may have been wiped.
func (r *reconfiguration) awaitReady(ctx context.Context, id string) error {
	node, running := r.runningNode(id)
	if !running || !slices.Contains(r.unready, id) {
		return nil
	}
	if err := r.awaitJoinable(ctx, []cluster.Node{node}); err != nil {
		return err
	}
	r.unready = nemesis.Without(r.unready, id)
	return nil
}

// join starts a node that adds itself to the cluster.
func (r *reconfiguration) join(ctx context.Context, id string) error {
	request := membership.Request{Op: membership.Join, Member: id, Node: id, Invoke: r.now(), Result: membership.Unknown}
	err := r.start(ctx, id)
	request.Return, request.Error = r.now(), nemesis.ErrorText(err)
	r.record(request)
	return err
}
