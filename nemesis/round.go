package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
	"coup/nemesis/strategy"
)

// burstPatience is how long a burst goes on while no write succeeds. It would only add unknown outcomes.
const burstPatience = 400 * time.Millisecond

// A round is an active [CombinationFault]. Each scripted actor has a goroutine. The steering runs in Act instead, so
// that it also works where time passes only between steps. All of them change the cluster through the methods of the
// round, which record and prove each action.
type round struct {
	PeriodicFault
	options  combinationOptions
	scene    *Scene
	watcher  Watcher
	nodes    []string // by rank
	focus    string   // the target of the steering, or else the likeliest victim; empty for a script
	began    time.Duration
	steering *steering // nil unless the injection has conditions

	healing context.Context // is done once healing has begun; it ends waits, but no action
	stop    context.CancelFunc
	actors  sync.WaitGroup
	proofs  sync.WaitGroup

	network   roundNetwork
	processes map[string]*roundProcess
	// Each of these belongs to one actor until healing begins.
	traps       *trapSet
	holding     *RoundAction
	removal     *removal
	maintenance []*roundMaintenance

	mu        sync.Mutex
	running   int // actors
	actions   []*RoundAction
	played    []Step
	events    []roundEvent
	newEvent  chan struct{}   // closed at the next one
	loads     []strategy.Load // that the current steps ask for, the latest last
	failure   error           // the first of an actor
	violation error
}

// A gate is a mutex that may be held while time passes. Waiting for a sync.Mutex would stop virtual time.
type gate chan struct{}

func (g gate) enter() (leave func()) {
	g <- struct{}{}
	return sync.OnceFunc(func() { <-g })
}

func newRound(o combinationOptions, s *Scene, w Watcher) *round {
	r := &round{options: o, scene: s, watcher: w, nodes: IDs(s.Cluster), processes: map[string]*roundProcess{}}
	r.By, r.Rests, r.Step = Executor{s.Cluster}, Regularly(stagePoll), r.advance
	r.options.coverage = cmp.Or(o.coverage, new(crashpoint.Coverage))
	r.healing, r.stop = context.WithCancel(context.Background())
	r.network.gate, r.newEvent = make(gate, 1), make(chan struct{})
	for _, node := range r.nodes {
		r.processes[node] = &roundProcess{gate: make(gate, 1)}
	}
	return r
}

// advance starts the actors at its first call, and takes the steering through its stages.
func (r *round) advance(ctx context.Context) error {
	if r.Turn == 1 {
		r.began, r.running = r.now(), len(r.options.script.Actors())
		for _, name := range r.options.script.Actors() {
			r.actors.Go(func() { r.play(context.WithoutCancel(ctx), name) })
		}
	}
	r.restartExited(ctx)
	if r.steering != nil {
		r.fail(r.steering.advance(ctx))
	}
	if !r.Incomplete() {
		r.Step = nil
	}
	return nil
}

// Incomplete reports whether steps or stages are left. Actors that accompany the steering end with it.
func (r *round) Incomplete() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.steering != nil {
		return len(r.steering.stages) > 0
	}
	return r.Turn == 0 || r.running > 0
}

// play takes the steps of one actor.
func (r *round) play(ctx context.Context, actor string) {
	defer func() {
		if p := recover(); p != nil {
			r.fail(fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.running--
	}()
	for _, s := range r.options.script.Steps {
		if s.Actor != actor {
			continue
		}
		if !r.awaitStart(&s) {
			return
		}
		if r.take(ctx, &s) {
			r.mu.Lock()
			r.played = append(r.played, s)
			r.mu.Unlock()
		}
	}
}

// over reports whether the actors are to finish their steps.
func (r *round) over() bool { return r.overBy(0) }

// overBy is like over, but allows extra time beyond the length of the round.
func (r *round) overBy(extra time.Duration) bool {
	length := cmp.Or(r.options.script, new(Round)).Length
	return r.healing.Err() != nil || length > 0 && r.now() >= r.began+length+extra
}

// await reports whether done, which may be nil, returned true within a time. Healing ends the wait.
func (r *round) await(limit time.Duration, done func(Watch) bool) bool {
	for end := time.Now().Add(limit); ; Pause(r.healing, min(stagePoll, time.Until(end))) {
		last := r.healing.Err() != nil || time.Until(end) <= 0
		if is := done != nil && done(r.watcher.Watch()); is || last {
			return is
		}
	}
}

// now returns the time on the run's clock.
func (r *round) now() time.Duration { return max(r.scene.elapsed(), r.watcher.Watch().Now) }

func (r *round) failover() time.Duration { return cluster.TraitsOf(r.scene.Cluster).Failover }

// fail ends all actors, unless err is nil.
func (r *round) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure = cmp.Or(r.failure, err); err != nil {
		r.stop()
	}
}

// begin records that an action is about to change the cluster like a fault. It is unproven until prove is called.
func (r *round) begin(actor, fault string, targets ...string) *RoundAction {
	now := r.now()
	a := &RoundAction{Actor: actor, Heal: Event{Fault: fault, Phase: Heal}, Install: Event{Fault: fault, Phase: Install,
		Start: now, End: now, Outcome: Outcome{Result: ResultIndeterminate, Targets: targets}}}
	if leader := r.watcher.Watch().leader(0, ""); leader != "" {
		a.Install.Leaders = []string{leader}
	}
	if fault == CombinationFault {
		a.Install.Effect = Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessUntouched,
			Network: faultspec.NetworkIntact, Quorum: faultspec.QuorumMayBeLost}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.actions = append(r.actions, a)
	return a
}

// prove records the evidence that an action has taken effect, or the error of its proof.
func (r *round) prove(a *RoundAction, evidence Outcome, err error) {
	evidence.Result = cmp.Or(evidence.Result, ResultInstalled)
	a.Install.End, a.Install.Outcome = r.now(), a.Install.and(evidence).Unless(err)
}

// undo calls heal to undo an action, and records the evidence. If that fails, it can be called again.
func (r *round) undo(a *RoundAction, heal func() Outcome) Outcome {
	if a.Heal.Result != ResultHealed {
		a.Heal.Start = cmp.Or(a.Heal.Start, r.now())
		a.Heal.Outcome = heal()
		a.Heal.End = r.now()
	}
	return a.Heal.Outcome
}

// Load returns how the clients should work now.
func (r *round) Load() strategy.Load {
	w := r.watcher.Watch()
	writes := slices.ContainsFunc(w.Nodes, func(n WatchedNode) bool { return w.Now-n.Wrote < burstPatience })
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case len(r.loads) > 0:
		return r.loads[len(r.loads)-1]
	case r.steering == nil && writes, r.steering != nil && r.steering.needsWrites():
		return strategy.Burst
	}
	return strategy.Steady
}

// shapeLoad changes the load until restore is called.
func (r *round) shapeLoad(load strategy.Load) (restore func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.loads = append(r.loads, load)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		i := slices.Index(r.loads, load)
		r.loads = slices.Delete(r.loads, i, i+1)
	}
}

// Violation returns the violation that listings of the members have shown so far, or nil.
func (r *round) Violation() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.violation
}

// Heal implements Installed. It ends the actors, undoes whatever they have left, and completes the record.
func (r *round) Heal(ctx context.Context) Outcome {
	r.Step = nil
	if r.stop(); r.steering != nil {
		r.steering.end()
	}
	r.actors.Wait()
	r.proofs.Wait()
	// The held bytes follow the links, because a partition may keep their sender from retransmitting them.
	parts := Compose(r.scene.Cluster).Then(r.healProcesses).Then(r.healNetwork).Then(r.healConnections)
	parts.Failure = r.failure
	o, record := parts.Heal(ctx), new(Combination)
	if o.Result == ResultHealed && r.removal != nil {
		o = o.and(r.healMembers(ctx))
		record.Unrestored, record.Voters = o.Result != ResultHealed, r.removal.voters
	}
	o.Maintenance, o.Membership = r.endMaintenance(ctx, o.Result == ResultHealed), r.removal.listings()
	if record.Unrestored && len(r.removal.unfinished) > 0 {
		o.Membership = r.removal.unrestored()
	}
	if r.steering != nil {
		record = r.steering.result(record.Unrestored)
		o.Untested = record.untested(r.options.isNamed())
	} else if !slices.ContainsFunc(r.actions, func(a *RoundAction) bool { return a.Install.Result == ResultInstalled }) {
		o.Untested = "ended before any of its actions was proven"
	}
	if len(r.played) > 0 {
		slices.SortStableFunc(r.played, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
		record.Round = &Round{Steps: r.played}
	}
	o.Targets = strings.Fields(r.focus)
	for _, a := range r.actions {
		record.Actions = append(record.Actions, *a)
		o.Targets = append(o.Targets, Without(a.Install.Targets, o.Targets...)...)
		for _, node := range a.Install.Targets {
			if a.Install.Processes[node].State == "dead" {
				o.Crashes++
			}
		}
	}
	o.Combination = record
	return o
}

// merged adds the outcome of healing one part to the round's outcome, and returns its error.
func merged(all *Outcome, part Outcome) error {
	if *all = all.and(part); part.Result == ResultHealed {
		return nil
	}
	all.Result = ResultHealed // the caller applies the error
	return errors.New(part.Reason)
}
