// Package player plays scripts of faults on a cluster. It takes each step with a primitive, and records the action with
// its proof.
package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/history/membership"
	"coup/internal/random"
	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
	"coup/nemesis/strategy"
)

const (
	// stagePoll is how often a wait checks whether it is over.
	stagePoll = 25 * time.Millisecond
	// StepTimeout is the timeout of a step, in addition to the times that it states.
	StepTimeout = 2 * time.Minute
)

// errCutShort means that healing has begun before the end of a script.
var errCutShort = errors.New("it was cut short")

// playOptions holds what a run adds to the scripts that it plays. The zero value is valid.
type playOptions struct {
	own      []nemesis.Fault      // the system's own faults, which know how to perform its maintenance
	coverage *crashpoint.Coverage // of the run
	failover time.Duration        // as measured
}

// A player is an active script. It takes the steps one after another, and records and proves each of their actions.
//
// With real nodes, it has a goroutine. In a sequential cluster, where time passes only between the calls of Act, it is
// a coroutine that yields whenever it waits.
type player struct {
	nemesis.PeriodicFault
	playOptions
	scene    *nemesis.Scene
	watcher  nemesis.Watcher
	nodes    []string
	script   script.Script
	resolver *script.Resolver
	// generated means that the script has tested something as soon as one of its actions is proven.
	generated bool
	// ofRoles means that one of those actions must change the members or the leader, and be no preparation.
	ofRoles bool
	// builtIn means that the script is that of a [scripted] fault. It then knows the leader from its scene and from its
	// waits, which ask the nodes themselves, because the moment after an election matters.
	builtIn bool
	auditor Auditor // may be nil
	// primitives holds those with which a built-in fault takes some steps itself.
	primitives map[script.Form]Primitive

	rest    func(time.Duration) // lets time pass
	resume  func() (time.Duration, bool)
	abandon func()          // ends the coroutine; nil if there is none
	healing context.Context // is done once healing has begun; it ends waits, but no action
	stop    context.CancelFunc
	work    sync.WaitGroup // the steps, and what they have started
	proofs  sync.WaitGroup

	// These belong to the steps until healing begins.
	network                 playerNetwork
	members                 playerMembers
	removal                 playerRemoval
	processes               map[string]*playerProcess
	breakages               []*breakage // those that have not been repaired
	maintenance             playerMaintenance
	resumeClients           func()        // nil unless the clients are stopped
	prepared                int           // how many of the actions belong to script.Preparations
	flooded                 int           // the writes that the latest flood got accepted
	leader                  string        // the latest that was seen
	consensus               bool          // a connected majority must make progress
	began                   time.Duration // on the run's clock, like the next two
	firstChange, lastChange time.Duration // when steps changed the cluster; 0 until then
	unfinished              string        // the first reason why a step was omitted, as for Outcome.Untested

	healed nemesis.Outcome // of all but the members, which may take further attempts

	mu        sync.Mutex
	finished  bool
	taken     map[int]script.Step // by index, in the form that repeats what has happened
	actions   []*nemesis.ScriptAction
	load      strategy.Load
	failure   error // the first that has kept an action from being done or undone
	violation error
}

// newPlayer returns a player that keeps the values of ctx, with which a simulated run routes its requests.
func newPlayer(ctx context.Context, s script.Script, scene *nemesis.Scene, w nemesis.Watcher, o playOptions) *player {
	p := &player{playOptions: o, scene: scene, watcher: w, script: s, leader: scene.Leader,
		processes: map[string]*playerProcess{}, taken: map[int]script.Step{}, load: strategy.Steady,
		unfinished: "was healed before its first step"}
	if len(s.Steps) > 0 && s.Steps[0].Form == script.SetLoad && s.Steps[0].After == 0 {
		p.load = strategy.Load(s.Steps[0].Load) // a script that changes the members waits before its first step
	}
	p.auditor, _ = scene.View.(Auditor)
	p.By = nemesis.Executor{Cluster: scene.Cluster}
	p.Rests = nemesis.Regularly(stagePoll)
	p.Step = p.advance
	p.coverage = cmp.Or(o.coverage, new(crashpoint.Coverage))
	p.failover = o.failoverOn(scene.Cluster)
	p.healing, p.stop = context.WithCancel(context.WithoutCancel(ctx))
	p.rest = func(d time.Duration) { nemesis.Pause(p.healing, d) }
	p.network.gate = make(gate, 1)
	p.removal.expelled = map[string]*expelledNode{}
	p.removal.copies = map[string]*primitive.DiskCopy{}
	p.findNodes()
	return p
}

// findNodes looks up the nodes of the cluster, which only a preparation or a fault that overlaps the script can change.
func (p *player) findNodes() {
	p.nodes = nemesis.IDs(p.scene.Cluster)
	p.nodes = append(p.nodes, nemesis.Without(p.removal.nodes(), p.nodes...)...)
	if !p.members.requested && p.members.idle == nil {
		p.members.reset(p.nodes, membership.Config{Voters: slices.Sorted(slices.Values(p.nodes))})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, node := range append(slices.Clone(p.nodes), p.scene.Leader) { // a simulation may have added the leader
		if p.processes[node] == nil {
			p.processes[node] = &playerProcess{gate: make(gate, 1)}
		}
	}
}

// shortestFailover is assumed unless a failover is known to take longer.
const shortestFailover = 500 * time.Millisecond

func (o playOptions) failoverOn(c cluster.Cluster) time.Duration {
	return max(o.failover, cluster.TraitsOf(c).Failover, shortestFailover)
}

// advance starts the steps at its first call, and resumes them in a sequential cluster.
func (p *player) advance(ctx context.Context) error {
	if p.Turn == 1 {
		p.start(context.WithoutCancel(ctx))
	}
	if p.resume != nil {
		wait, _ := p.resume()
		p.Rests = nemesis.Regularly(wait)
	}
	p.restartExited(ctx)
	if !p.Incomplete() {
		p.Step = nil
	}
	return nil
}

func (p *player) start(ctx context.Context) {
	if !cluster.IsSequential(p.scene.Cluster) {
		p.work.Go(func() { p.play(ctx) })
		return
	}
	p.resume, p.abandon = iter.Pull(func(yield func(time.Duration) bool) {
		p.rest = func(d time.Duration) { yield(d) }
		p.play(ctx)
	})
}

// Incomplete reports whether steps are left.
func (p *player) Incomplete() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.finished
}

// play takes the steps. It omits those that are impossible, and ends when the cluster has missed a goal.
func (p *player) play(ctx context.Context) {
	defer func() {
		if cause := recover(); cause != nil {
			p.fail(fmt.Errorf("panic: %v\n%s", cause, debug.Stack()))
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.finished = true
	}()
	if p.script.Has(script.Changes...) || p.script.Has(script.Preparations...) {
		p.await(reconfig.StragglerWait(p.scene), nil)
	}
	if p.script.Has(script.Race) && !p.script.Has(script.Preparations...) { // its leader may have no quorum by then
		p.openDriver(ctx, p.leader)
	}
	if p.script.Has(script.Expel) { // the first nodes that it expels may be dead by then
		p.removal.driver, _ = reconfig.Hold(ctx, p.scene) // without a driver, that step is impossible
	}
	p.began = p.now()
	p.unfinished = ""
	p.consensus = liveness.OwesProgress(ctx, p.scene)
	p.resolver = script.NewResolver(playerCluster{p, ctx})
	for i, step := range p.script.Steps {
		if p.generated && handlers[step.Form].disturbs && p.changesMayHang() {
			break
		}
		err := p.take(ctx, i)
		if slices.Contains(script.Preparations, step.Form) {
			p.prepared = len(p.actions)
		}
		if errors.Is(err, liveness.ErrMissed) { // the run has recorded the outage
			p.unfinished = ""
			return
		}
		p.noteOmission(step, err)
		if p.healing.Err() != nil || err != nil && slices.Contains(script.Preparations, step.Form) {
			return
		}
	}
	p.disarmAll()
	p.awaitMembers()
	p.checkListings(ctx)
	p.unfinished = cmp.Or(p.unfinished, p.members.refused)
	_ = p.holdIfStuck(ctx) // the run has recorded an outage
}

// noteOmission remembers the first step that was impossible or has given up. err may be nil.
func (p *player) noteOmission(step script.Step, err error) {
	if err != nil && p.unfinished == "" {
		p.unfinished = fmt.Sprintf("failed at the step %q, because %s", step, nemesis.SummarizeError(err))
	}
}

// drawn returns a step with a random time in place of its range, if it has one.
func (p *player) drawn(step script.Step) script.Step {
	if step.Form != script.WaitBetween {
		return step
	}
	return script.Step{After: step.After, Form: script.Wait, Time: nemesis.DrawTime(p.scene.Rand, step.Time, step.Latest)}
}

// take selects the nodes of a step, and takes it.
func (p *player) take(ctx context.Context, index int) (err error) {
	s := selected{Step: p.drawn(p.script.Steps[index]), index: index}
	if p.await(s.After, nil); p.healing.Err() != nil {
		return errCutShort
	}
	ctx, cancel := context.WithTimeout(ctx, StepTimeout+s.Time+s.Within)
	defer cancel()
	handler := handlers[s.Form]
	if handler.disturbs {
		if err := p.holdIfStuck(ctx); err != nil {
			return err
		}
	}
	excepted, err := p.resolver.Resolve(s.Except, nil)
	if err == nil {
		s.nodes, err = p.resolver.Resolve(s.Nodes, excepted)
	}
	if err != nil {
		p.resolver.Name(s.Name, []string{p.leader}) // later steps need some node
		return err
	}
	p.resolver.Name(s.Name, s.nodes)
	if s.others, err = p.resolver.Resolve(s.Others, s.nodes); err != nil {
		return err
	}
	if err := p.checkUndoes(s); err != nil {
		return err
	}
	if handler.disturbs {
		if err := p.awaitNewNodes(ctx, s); err != nil {
			return err
		}
	}
	if own := p.primitives[s.Form]; own != nil {
		return p.takeOwn(ctx, own, s)
	}
	err = handler.take(p, ctx, s)
	// A wait that has given up has still taken its time, and a preparation may have failed halfway. A crash point counts
	// only once it is hit.
	if !s.Form.Arms() && (err == nil || !handler.disturbs || slices.Contains(script.Preparations, s.Form)) {
		p.recordStep(index, s.Step)
	}
	return err
}

// A selected is a step with the nodes that its selectors stand for.
type selected struct {
	script.Step
	index         int
	nodes, others []string
}

// await reports whether done, which may be nil, returned true within a time. Healing ends the wait.
func (p *player) await(limit time.Duration, done func(nemesis.Watch) bool) bool {
	for end := p.now() + limit; ; p.rest(min(stagePoll, end-p.now())) {
		last := p.healing.Err() != nil || p.now() >= end
		if is := done != nil && done(p.watch()); is || last {
			return is
		}
		if awaiter, paces := p.watcher.(nemesis.StatusAwaiter); paces && done != nil {
			awaiter.AwaitStatus(p.now())
		}
	}
}

// now returns the time on the run's clock.
func (p *player) now() time.Duration { return max(p.scene.Elapsed(), p.watcher.Watch().Now) }

// watch is like Watcher.Watch, but has the current time.
func (p *player) watch() nemesis.Watch {
	w := p.watcher.Watch()
	w.Now = max(p.scene.Elapsed(), w.Now)
	return w
}

// disturb notes that a step changes the cluster. Nodes may need as long to reconnect as they were apart.
func (p *player) disturb() {
	p.lastChange = p.now()
	p.firstChange = cmp.Or(p.firstChange, p.lastChange)
}

// Heal implements Installed. It ends the script, undoes whatever its steps have left, and completes the record.
func (p *player) Heal(ctx context.Context) nemesis.Outcome {
	p.Step = nil
	p.stop()
	if p.abandon != nil {
		p.abandon()
	}
	p.work.Wait()
	p.proofs.Wait()
	p.startClients()
	if p.healed.Result != nemesis.ResultHealed || p.members.driver == nil { // the driver may have removed some nodes
		// The held bytes follow the links, because a partition may keep their sender from retransmitting them.
		parts := nemesis.Compose(p.scene.Cluster).Then(p.healProcesses).Then(p.healMachines)
		parts.Then(p.healNetwork).Then(p.healConnections)
		parts.Failure = p.failure
		p.healed = parts.Heal(ctx)
	}
	o := p.healed
	o.Combination = new(nemesis.Combination)
	o = p.healMembers(ctx, o)
	o = p.healRemoval(ctx, o)
	o.Maintenance = p.endMaintenance(ctx, o.Result == nemesis.ResultHealed)
	return p.withRecord(o)
}

// merged adds the outcome of healing one part to the outcome of all, and returns its error.
func merged(all *nemesis.Outcome, part nemesis.Outcome) error {
	if *all = all.Merge(part); part.Result == nemesis.ResultHealed {
		return nil
	}
	all.Result = nemesis.ResultHealed // the caller applies the error
	return errors.New(part.Reason)
}

// playerCluster is the [script.Cluster] of a player.
type playerCluster struct {
	*player
	ctx context.Context
}

func (c playerCluster) Nodes() []string { return c.nodes }

func (c playerCluster) Dispensable(down []string) (voters []string, count int) {
	foreign := nemesis.Without(down, c.nodes...) // a node that a simulation has added may lead
	return c.members.planned.Steady(), c.members.planned.Margin(down...) - len(foreign)
}

func (c playerCluster) Shuffle(n int, swap func(i, j int)) { c.scene.Rand.Shuffle(n, swap) }

func (c playerCluster) LatestLeader() string {
	if !c.builtIn {
		c.leaderAmong(c.watch(), c.nodes)
	}
	return c.leader
}

// Leader waits for an election if no node leads, unless there can be none.
func (c playerCluster) Leader() (string, error) {
	if c.builtIn || !c.mayHaveQuorum() {
		return c.LatestLeader(), nil
	}
	if c.majority() == nil || c.isHolding() || c.members.requested { // there need not be an election
		return c.awaitLeaderAmong(c.nodes, electionFailovers*c.failover)
	}
	return c.awaitLeaderAmong(c.nodes, 0)
}

// leaderAmong returns the likeliest leader among the candidates, or "" if none of them runs and claims to lead.
func (p *player) leaderAmong(w nemesis.Watch, candidates []string) string {
	if !cluster.TraitsOf(p.scene.Cluster).Leader { // the scene has a stand-in
		w.Nodes = []nemesis.WatchedNode{{ID: p.scene.Leader, Role: nemesis.RoleLeader, Asked: w.Now}}
	} else if p.builtIn {
		w.Nodes = nil
		for rank, node := range p.scene.View.Leaders(p.healing) {
			w.Nodes = append(w.Nodes, nemesis.WatchedNode{ID: node, Role: nemesis.RoleLeader, Term: uint64(rank), Asked: w.Now})
		}
	}
	var best nemesis.WatchedNode
	for _, n := range w.Nodes {
		if n.Role != nemesis.RoleLeader || !slices.Contains(candidates, n.ID) || !p.hasRunSince(n.ID, n.Asked) {
			continue
		}
		if best.ID == "" || n.Term > best.Term || n.Term == best.Term && p.isCutOff(best.ID) {
			best = n
		}
	}
	p.leader = cmp.Or(best.ID, p.leader)
	return best.ID
}

// ownRand returns a source of random choices for work beside the steps.
func (p *player) ownRand() nemesis.Rand {
	return random.Stream(uint64(p.scene.Rand.IntN(1<<30)), "step")
}
