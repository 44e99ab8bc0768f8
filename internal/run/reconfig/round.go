package reconfig

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

// The kinds of leader failure.
const (
	leaderKilled      = "killed"
	leaderPaused      = "paused"
	leaderPartitioned = "partitioned"
)

// A scenario specifies the fault against the leader in one round.
type scenario struct {
	// cutFirst partitions the leader from the majority before the requests are sent. The leader can then append a change
	// but not commit it, which holds the change open without any hook in the system.
	cutFirst bool
	// failure is injected while the requests are in flight. Without cutFirst it races with them. It may be empty.
	failure string
}

// killMidChange reliably makes the leader fail while a change is in flight.
var killMidChange = scenario{cutFirst: true, failure: leaderKilled}

var scenarios = []scenario{
	killMidChange, {cutFirst: true, failure: leaderPaused}, {cutFirst: true}, {cutFirst: true},
	{failure: leaderKilled}, {failure: leaderPaused}, {failure: leaderPartitioned}, {},
}

// round sends conflicting changes while the leader fails, sends more to its successor, heals the failure, and checks
// the resulting members.
func (r *injection) round(ctx context.Context, s scenario) error {
	if !r.settled || r.failure.Now != nil || len(r.offline) > 0 {
		if err := r.recoverCluster(ctx); err != nil || r.violation != nil {
			return err
		}
	}
	leader := r.awaitLeader(ctx, "")
	if leader == "" {
		return nemesis.ErrNoLeader
	}
	if r.stopsWhenRemoved() && r.removeSent[leader] {
		s = scenario{} // it may exit at any moment, and could not be restarted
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
	unhealed := r.failure.End(ctx)
	healed := time.Now()
	clients.Wait()
	if r.mayStillChange() && r.pendingUntil.Before(healed.Add(nemesis.PendingTime)) {
		r.pendingUntil = healed.Add(nemesis.PendingTime) // a request may have been queued behind the failure
	}
	if unhealed != nil {
		return unhealed
	}
	if unrecovered := r.recoverCluster(ctx); unrecovered != nil {
		return errors.Join(unrecovered, err)
	}
	if s.failure == leaderKilled {
		r.listAtRestarted(ctx, leader)
	}
	return err
}

// changeVoters plays calm rounds until the voters differ from the original ones. Random changes sometimes cancel each
// other out, which would leave nothing for restartLeader to test. If nodes join by starting, every round removes a node
// again, so more rounds would not help.
func (r *injection) changeVoters(ctx context.Context) error {
	for range maxFirstRounds {
		if r.violation != nil || r.features.JoinsOnStart ||
			!r.history.Initial.Equal(membership.Config{Voters: r.config.Voters}) {
			break
		}
		if err := r.round(ctx, scenario{}); err != nil {
			return err
		}
	}
	return nil
}

// compactionWait is how long restartLeader lets clients write. A system that takes frequent snapshots then has the
// changes only in a snapshot, and cannot recover the members by replaying its log.
const compactionWait = 2500 * time.Millisecond

// restartLeader tests whether a node recovers members that differ from those in its start command. It sends no changes.
func (r *injection) restartLeader(ctx context.Context) error {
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
func (r *injection) listAtRestarted(ctx context.Context, node string) {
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

func (r *injection) nextScenario() scenario {
	if len(r.deck) == 0 {
		r.deck = slices.Clone(scenarios)
		r.scene.Rand.Shuffle(len(r.deck), func(i, j int) { r.deck[i], r.deck[j] = r.deck[j], r.deck[i] })
	}
	s := r.deck[0]
	r.deck = r.deck[1:]
	return s
}

// play starts the clients of one round and injects its failure, which it leaves active.
func (r *injection) play(ctx context.Context, s scenario, leader string, clients *sync.WaitGroup) error {
	rng := r.scene.Rand
	changes := r.randomChanges(leader)
	// Both waves are chosen now, because the clients update the state that the choice depends on.
	later := r.randomChanges(leader)
	if r.features.JoinsOnStart {
		later = changes
	}
	if len(changes) == 0 {
		nemesis.Pause(ctx, time.Second)
		return nil
	}
	side := []string{leader}
	if s.cutFirst || s.failure == leaderPartitioned {
		side = r.leaderSide(leader, changes)
	}
	followers := nemesis.Shuffled(nemesis.Without(r.runningVoters(), leader), rng)

	// Injection takes time, so a race starts it up to that much before the requests, or slightly after them.
	offset := nemesis.DrawTime(rng, -r.lead[s.failure], 15*time.Millisecond)
	var cut *nemesis.Partition
	begun := r.now()
	if s.cutFirst {
		var err error
		if cut, err = r.cut(ctx, side); err != nil {
			return err
		}
		offset = nemesis.DrawTime(rng, 30*time.Millisecond, 90*time.Millisecond)
	}
	ended := r.now()
	r.startClients(ctx, clients, max(0, -offset), changes, leader, followers)
	nemesis.Pause(ctx, max(0, offset))
	var err error
	switch {
	case s.failure != "":
		err = r.fail(ctx, s.failure, leader, side, cut)
	case s.cutFirst:
		err = r.provePartition(ctx, cut, leader, begun, ended)
	default:
		return nil
	}
	if err != nil {
		return err
	}

	// Usually wait for a successor and send it changes of its own, while the old leader's are still undecided.
	rest := r.runningVoters()
	if s.failure == leaderKilled || s.failure == leaderPaused {
		side = []string{leader}
	}
	rest = nemesis.Shuffled(nemesis.Without(rest, side...), rng)
	if 2*len(rest) <= len(r.config.Voters) || rng.IntN(5) == 0 {
		nemesis.Pause(ctx, nemesis.DrawTime(rng, 50*time.Millisecond, 300*time.Millisecond))
		return nil
	}
	if successor := r.awaitLeader(ctx, leader); successor != "" {
		if r.stopsWhenRemoved() {
			later = slices.DeleteFunc(slices.Clone(later), func(c change) bool { return c.member == successor })
		}
		// The listing shows a lost change before the second wave can repeat it.
		r.startListing(ctx, clients, successor)
		r.startClients(ctx, clients, 0, later, successor, nemesis.Without(rest, successor))
		nemesis.Pause(ctx, nemesis.DrawTime(rng, 200*time.Millisecond, 600*time.Millisecond))
		if s.failure == leaderKilled {
			return nil
		}
		// The old leader must not serve a linearizable listing without the successor's changes.
		r.startListing(ctx, clients, leader)
		nemesis.Pause(ctx, 20*time.Millisecond)
	}
	return nil
}

// startListing records a listing of a node from a client of its own.
func (r *injection) startListing(ctx context.Context, clients *sync.WaitGroup, node string) {
	clients.Go(func() {
		listing, _ := r.list(ctx, node)
		r.record(listing)
	})
}

// startClients sends each change from a client of its own after a delay: the first to the leader, the others to
// followers. A client that a follower refuses tries the leader next, as an operator would.
func (r *injection) startClients(ctx context.Context, clients *sync.WaitGroup, delay time.Duration, changes []change,
	leader string, followers []string) {
	for i, c := range changes {
		r.clients++
		node, client := leader, r.clients
		if i > 0 && len(followers) > 0 {
			node = followers[(i-1)%len(followers)]
		}
		clients.Go(func() {
			nemesis.Pause(ctx, delay)
			if err := r.send(ctx, client, node, c); node != leader && resultOf(err) == membership.Refused {
				_ = r.send(ctx, client, leader, c) // the history has the outcome
			}
		})
	}
}

// randomChanges returns two or three changes, or none if no node can be changed at the moment. Each change after the
// first either targets the same node as the first or, more often, another one.
func (r *injection) randomChanges(leader string) (changes []change) {
	rng := r.scene.Rand
	var candidates [][]change // by node
	for _, id := range nemesis.Shuffled(r.movable, rng) {
		if sensible := r.validChanges(id, leader); len(sensible) > 0 {
			candidates = append(candidates, sensible)
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	if r.features.JoinsOnStart {
		// The system moves its data by itself, and may need each removal to finish before the next one begins.
		candidates = candidates[:1]
	}
	pick := func(from []change) change { return from[rng.IntN(len(from))] }
	changes = append(changes, pick(candidates[0]))
	for i := range 1 + rng.IntN(2) {
		first := changes[0]
		_, offline := r.offline[first.member]
		switch {
		case i+1 < len(candidates) && rng.IntN(4) > 0:
			changes = append(changes, pick(candidates[i+1]))
		case r.stopsWhenRemoved() && !offline: // adding and removing it at once could leave a member that has exited
			changes = append(changes, pick(candidates[0]))
		case first.op == membership.Remove:
			changes = append(changes, change{membership.Add, first.member})
		default:
			changes = append(changes, change{membership.Remove, first.member})
		}
	}
	return changes
}

// validChanges returns the changes that fit a node's current role.
func (r *injection) validChanges(id, leader string) (changes []change) {
	_, offline := r.offline[id]
	if !r.config.Contains(id) {
		if r.features.JoinsOnStart {
			return nil
		}
		if changes = []change{{membership.Add, id}, {membership.Add, id}}; r.features.Learners {
			changes = append(changes, change{membership.AddLearner, id})
		}
		return changes
	}
	if slices.Contains(r.config.Learners, id) && r.features.Learners {
		changes = append(changes, change{membership.Promote, id})
	}
	// A node that stops when it is removed must not be the leader, which would exit before the others learn of the
	// change, and must not have a pending addition, which would bring it back as a dead member.
	if !r.stopsWhenRemoved() || offline || id != leader && !r.additionPending(id) {
		changes = append(changes, change{membership.Remove, id})
	}
	return changes
}

func (r *injection) additionPending(id string) bool {
	return r.mayStillChange() && slices.ContainsFunc(r.history.Requests, func(q membership.Request) bool {
		return q.Member == id && q.Op != membership.Remove && q.Op != membership.Join &&
			q.Result == membership.Unknown && r.now() < q.Return+2*nemesis.PendingTime
	})
}

// leaderSide returns the nodes that stay with a partitioned leader: usually a minority of the voters and all
// non-voters. Voters that are about to be removed go to the other side, so that a leader that wrongly accepts all of
// the changes has a majority of its new configuration.
func (r *injection) leaderSide(leader string, changes []change) []string {
	rng := r.scene.Rand
	if rng.IntN(4) == 0 {
		return []string{leader}
	}
	staying := slices.DeleteFunc(nemesis.Shuffled(nemesis.Without(r.runningVoters(), leader), rng), func(id string) bool {
		return slices.Contains(changes, change{membership.Remove, id})
	})
	staying = staying[:min(len(staying), max(0, (len(r.config.Voters)-1)/2-1))]
	nonVoters := nemesis.Without(nemesis.IDs(r.Cluster), r.config.Voters...)
	return slices.Concat([]string{leader}, staying, nemesis.Without(nonVoters, leader))
}

// cut partitions the cluster without probing the links, which would give the leader time to step down.
func (r *injection) cut(ctx context.Context, side []string) (*nemesis.Partition, error) {
	nodes := nemesis.IDs(r.Cluster)
	links := nemesis.Between(side, nemesis.Without(nodes, side...))
	p := &nemesis.Partition{Executor: r.Executor, Network: r.Cluster.(cluster.Partitioner), Nodes: nodes, Targets: side,
		Links: links, Left: links}
	r.failure.Now = p
	return p, p.Network.Cut(ctx, links)
}

// provePartition probes the links of a partition that was made between begun and ended, and records it.
func (r *injection) provePartition(ctx context.Context, p *nemesis.Partition, leader string,
	begun, ended time.Duration) error {
	_, err := p.Become(ctx, p.Links)
	if err == nil {
		r.recordFailure(leaderPartitioned, leader, begun, ended)
	}
	return err
}

// fail injects a leader failure and records it. It then removes the earlier partition, if there is one, so that a
// follower that received the leader's last entries can win the election.
func (r *injection) fail(ctx context.Context, kind, leader string, side []string, earlier *nemesis.Partition) error {
	begun := r.now()
	if kind == leaderPartitioned {
		p, err := r.cut(ctx, side)
		if r.lead[kind] = r.now() - begun; err != nil {
			return err
		}
		return r.provePartition(ctx, p, leader, begun, r.now())
	}
	action := nemesis.Killing
	if kind == leaderPaused {
		action = nemesis.Freezing
	}
	injected, outcome := action.Hit(ctx, r.Cluster, []string{leader})
	r.lead[kind] = r.now() - begun
	all := nemesis.Compose(r.Cluster)
	if r.failure.Now = all; earlier != nil {
		all.Parts = append(all.Parts, earlier)
	}
	if injected != nil {
		all.Parts = append(all.Parts, injected)
	}
	if outcome.Result != nemesis.ResultInstalled {
		return errors.New(outcome.Reason)
	}
	r.recordFailure(kind, leader, begun, r.now())
	if earlier != nil {
		return earlier.Restore(ctx, earlier.Left)
	}
	return nil
}

func (r *injection) recordFailure(kind, node string, begun, ended time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.Failures = append(r.history.Failures, membership.Failure{Kind: kind, Node: node, Start: begun, End: ended,
		Random: !cluster.TraitsOf(r.Cluster).Leader})
}

// awaitLeader returns a leader other than former, or "" if there is none in time. If the system does not report its
// leader, it returns a random voter, after allowing time for an election if there is a former leader.
func (r *injection) awaitLeader(ctx context.Context, former string) string {
	if !cluster.TraitsOf(r.Cluster).Leader {
		if former != "" {
			nemesis.Pause(ctx, nemesis.ElectionWait/2+r.failover)
		}
		if voters := nemesis.Shuffled(nemesis.Without(r.runningVoters(), former), r.scene.Rand); len(voters) > 0 {
			return voters[0]
		}
		return ""
	}
	patience := nemesis.ElectionWait + r.failover
	if former == "" {
		patience += nemesis.StartTime
	}
	return r.scene.AwaitLeaderOtherThan(ctx, patience, former)
}
