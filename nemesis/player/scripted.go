package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/maintenance"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// A Scripted describes a built-in fault that plays a script. The schedule decides how long such a fault lasts, so the
// script has three parts. In each, $election and $rejoin stand for the times that an election and a catch-up may take.
//
// The events of the fault describe it as a whole, so it has one cause. Its actions are the [nemesis.Outcome.Parts].
type Scripted struct {
	Inject  string // the steps that bring the fault about
	Held    string // those that follow while it is active; the first is a delay, and they wait for no event
	Healing string // those before whatever is left is undone
	Repeats bool   // the steps of Held are played again and again
	CatchUp bool   // the fault is healed only once its targets have caught up
	// TestsQuorum means that the injection ends with a proof that the expelled nodes have lost their votes.
	TestsQuorum bool

	Targets string    // the name of the fault's targets; by default, they are those of its first action
	Event   string    // a clause for Connections.After, in which $NAME stands for nodes
	Vary    Variation // may be nil

	// Only vary sets these.
	Cast  map[string][]string // the nodes for some names, whatever their steps select
	Traps []cluster.Trap      // for the step hold
	First []script.Step       // generated steps that precede those of inject
	// Removal expels nodes for the steps.
	Removal *reconfig.Held
	// Caller makes the calls of the steps that perform maintenance. The fault must record them.
	Caller *maintenance.Caller
	Own    Own
	// More, if not nil, generates further steps whenever those of held have run out. An error ends the steps.
	More func(ctx context.Context) ([]script.Step, error)
}

// A Variation adapts a copy of a description to one injection. After an error, the fault is skipped.
type Variation func(ctx context.Context, s *nemesis.Scene, sc *Scripted) error

// On fills in f as that fault.
func (sc Scripted) On(f nemesis.Fault) nemesis.Fault {
	parts := sc.parse(0)
	if sc.Healing != "" && sc.Held == "" {
		parts[1] = []script.Step{{Form: script.Wait, Time: time.Second}}
	}
	f.Steps = script.Script{Steps: slices.Concat(parts[:]...)}.Lines()
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return sc.install(ctx, s, f.Name)
	}
	return f
}

// rejoinWait, plus a failover, is how long a node gets to catch up.
const rejoinWait = 1500 * time.Millisecond

// parse returns the steps of the three parts, for a system with some failover time.
func (sc Scripted) parse(failover time.Duration) (parts [3][]script.Step) {
	times := strings.NewReplacer("$election", (nemesis.ElectionWait + failover).String(),
		"$rejoin", (rejoinWait + failover).String())
	text, parsed := "", 0
	for i, part := range []string{sc.Inject, sc.Held, sc.Healing} {
		if part != "" {
			text += times.Replace(part) + "\n"
			parts[i] = script.MustParse(text).Steps[parsed:]
			parsed += len(parts[i])
		}
	}
	return parts
}

func (sc Scripted) install(ctx context.Context, s *nemesis.Scene, name string) (nemesis.Installed, nemesis.Outcome) {
	if sc.Vary != nil {
		if err := sc.Vary(ctx, s, &sc); err != nil {
			return nil, nemesis.Skipped(err)
		}
	}
	parts := sc.parse(cluster.TraitsOf(s.Cluster).Failover)
	f := &scriptedFault{Scripted: sc, name: name, queue: parts[1], last: parts[2]}
	if sc.Repeats {
		held := slices.Clone(parts[1])
		f.More = func(context.Context) ([]script.Step, error) { return slices.Clone(held), nil }
	}
	f.By = nemesis.Executor{Cluster: s.Cluster}
	f.player = newBuiltInPlayer(ctx, s, script.Script{Steps: parts[0]}.Has(script.RequireCatchUp))
	f.player.network.aim = sc.Traps
	f.player.maintenance.shared = sc.Caller
	f.player.removal.driver = sc.Removal
	f.player.primitives = sc.Own.Primitives
	defer context.AfterFunc(ctx, f.player.stop)()
	complete, err := f.inject(ctx, append(sc.First, parts[0]...))
	f.player.startClients()
	done := func(a *nemesis.ScriptAction) bool {
		return a.Install.Result != nemesis.ResultSkipped && a.Name != nemesis.StopClients || a.Install.Links != nil
	}
	refused := errors.Is(err, reconfig.ErrRefused)
	f.player.proofs.Wait()
	pointless := errors.Is(err, primitive.ErrNoTraffic) || refused && sc.Traps == nil
	if pointless || !f.tookOwn && !slices.ContainsFunc(f.player.actions, done) {
		f.last = nil
		if healed := f.Heal(ctx); healed.Result == nemesis.ResultHealed {
			return nil, reconfig.SkippedAfter(healed, cmp.Or(err, errors.New("it "+f.player.unfinished)))
		}
	}
	if refused && sc.Traps != nil {
		return f, f.withoutEvent(ctx, err)
	}
	if !complete && sc.Repeats && err == nil { // the fault consists of its repetitions, and will have none
		err = errors.New("it " + f.player.unfinished)
	}
	outcome := f.injected(ctx, err)
	if sc.TestsQuorum {
		outcome = sc.Removal.TestQuorum(ctx, outcome)
	}
	if !complete || outcome.Result != nemesis.ResultInstalled {
		f.last = nil
	} else {
		f.Step = f.proceed
		f.Failure = f.proceed(ctx)
	}
	return f, outcome
}

// inject is like takeAll, but begins again for as long as the fault's own primitives allow.
func (f *scriptedFault) inject(ctx context.Context, steps []script.Step) (complete bool, err error) {
	for deadline := time.Now().Add(f.Own.Retry); ; {
		complete, err = f.takeAll(ctx, steps)
		if !errors.Is(err, ErrGiveUp) || time.Now().After(deadline) || !nemesis.Pause(ctx, nemesis.ProofPause) {
			return complete, err
		}
	}
}

// withoutEvent returns the outcome of an injection that holds messages, but whose event was refused.
func (f *scriptedFault) withoutEvent(ctx context.Context, refusal error) nemesis.Outcome {
	f.last = nil
	o := f.injected(ctx, nil)
	o.Members, o.Notes = nil, nil
	o.Untested = "held messages, but skipped its event: " + refusal.Error()
	return o
}

// Violation returns the violation that the fault has found in its own requests so far, or nil.
func (f *scriptedFault) Violation() error {
	if checking, checks := f.Own.Active.(interface{ Violation() error }); checks {
		return checking.Violation()
	}
	return f.player.Violation()
}

// newBuiltInPlayer returns a player whose steps are still to be added. tests means that they require progress.
func newBuiltInPlayer(ctx context.Context, s *nemesis.Scene, tests bool) *player {
	watcher, watches := s.View.(nemesis.Watcher)
	if !watches {
		watcher = stopwatch(time.Now())
	}
	p := newPlayer(ctx, script.Script{}, s, watcher, playOptions{})
	p.builtIn = true
	p.began = p.now()
	p.unfinished = ""
	p.resolver = script.NewResolver(playerCluster{p, ctx})
	if p.consensus = tests && liveness.OwesProgress(ctx, s); !tests {
		p.auditor = nil
	}
	return p
}

// A stopwatch is a [nemesis.Watcher] that knows only the time since it was started.
type stopwatch time.Time

func (s stopwatch) Watch() nemesis.Watch { return nemesis.Watch{Now: time.Since(time.Time(s))} }

// A scriptedFault is an active [scripted] fault.
type scriptedFault struct {
	nemesis.PeriodicFault
	Scripted
	name   string
	player *player

	queue, last []script.Step // what is left of held and healing
	hit         []string      // the targets
	tookOwn     bool          // one of its own primitives may have had an effect
	changes     int           // of the partition or the members, since the injection
	notes       []string      // for the outcome of each attempt to heal it

	undone nemesis.Outcome // of the latest attempt to heal the steps
}

// take plays one step.
func (f *scriptedFault) take(ctx context.Context, step script.Step) error {
	p := f.player
	if nodes := f.Cast[step.Name]; nodes != nil {
		step.Nodes = nodes
	}
	f.tookOwn = f.tookOwn || f.Own.Primitives[step.Form] != nil
	p.script.Steps = append(p.script.Steps, step)
	return p.take(ctx, len(p.script.Steps)-1)
}

// isCourtesy reports whether a step only gives nodes some time, or makes the fault likelier to hit.
func (f *scriptedFault) isCourtesy(step script.Step) bool {
	switch step.Form {
	case script.AwaitCatchUp:
		return f.Removal == nil // the removal would hide a node that lags
	case script.AwaitTimeout, script.AwaitResponse, script.WaitForQuiet:
		return true
	case script.Call, script.BeginCall, script.StopClients:
		return f.Caller != nil && step.Name == ""
	}
	return false
}

// takeAll plays steps until one fails that the others depend on. It returns an error if that was to change the cluster.
func (f *scriptedFault) takeAll(ctx context.Context, steps []script.Step) (complete bool, _ error) {
	for _, step := range steps {
		err := f.take(ctx, step)
		if errors.Is(err, liveness.ErrMissed) { // the run has recorded the outage
			return false, nil
		}
		if err != nil && f.Own.Primitives[step.Form] != nil {
			return false, err
		}
		if err == nil || f.isCourtesy(step) {
			continue
		}
		f.player.noteOmission(step, err)
		switch {
		case step.Name != "" && !handlers[step.Form].disturbs,
			step.Form == script.Start && f.Removal == nil, // the run reports an exit
			step.Form == script.Readmit:                   // healing tries again
			return false, nil
		case handlers[step.Form].disturbs, step.Form == script.AwaitCatchUp:
			return false, err
		}
	}
	return true, nil
}

// injected returns the outcome of the injection, which has ended with err.
func (f *scriptedFault) injected(ctx context.Context, err error) nemesis.Outcome {
	p := f.player
	o := nemesis.Outcome{Targets: p.resolver.Named(f.Targets), Processes: map[string]cluster.ProcessState{}}
	if cast := f.Cast[f.Targets]; cast != nil { // its order is that in which they are hit
		o.Targets = cast
	}
	for _, a := range p.actions {
		addStates(o.Processes, a.Install.Processes)
		o = o.Merge(a.Install.Outcome)
	}
	o.Result, o.Reason = nemesis.ResultInstalled, ""
	err = cmp.Or(p.failure, err)
	p.failure = nil
	if n := &p.network; len(n.cuts) > 0 { // checkers rely on the cut that holds from now on
		o.Links = nil
		var unopened error
		o.Probes, unopened = p.probeOpenLinks(ctx)
		err = cmp.Or(err, unopened)
		for _, c := range n.cuts {
			o.Links = append(o.Links, nemesis.LinksWithout(c.links, o.Links)...)
			o.Probes = append(o.Probes, c.Install.Probes...)
		}
	}
	if traps := p.network.traps; traps != nil {
		err = cmp.Or(err, traps.Look(ctx))
		o.Connections = &nemesis.Connections{Catches: traps.Catches}
		if p.unfinished == "" {
			o.Connections.After = os.Expand(f.Event, func(name string) string {
				return strings.Join(p.resolver.Named(name), " ")
			})
		}
	}
	if err == nil {
		o.Notes = f.takeNotes()
	}
	if f.Own.Evidence != nil {
		f.Own.Evidence(&o)
	}
	f.hit = o.Targets
	return o.Unless(err)
}

// addStates adds later states of processes to all. A node that is killed twice has lost the data of both kills.
func addStates(all, later map[string]cluster.ProcessState) {
	for node, state := range later {
		if earlier := all[node].Lost; earlier != nil && state.Lost != nil {
			both := *earlier
			both.Add(*state.Lost)
			state.Lost = &both
		}
		all[node] = state
	}
}

// takeNotes returns a note on the first step that has been omitted since the previous call, if there is one.
func (f *scriptedFault) takeNotes() []string {
	p := f.player
	if p.unfinished == "" {
		return nil
	}
	defer func() { p.unfinished = "" }()
	return []string{fmt.Sprintf("%s %s.", f.name, p.unfinished)}
}

// proceed takes the steps of the active fault up to the next delay. The schedule lets that pass, so it also works in a
// sequential cluster.
func (f *scriptedFault) proceed(ctx context.Context) error {
	p := f.player
	p.findNodes()
	before, expelled := p.cutNow(), len(p.removal.expelled)
	for {
		if len(f.queue) == 0 && f.More != nil && p.healing.Err() == nil {
			var err error
			f.queue, err = f.More(ctx)
			p.fail(err)
		}
		if len(f.queue) == 0 {
			f.Step = nil
			break
		}
		step := p.drawn(f.queue[0])
		if step.After > 0 {
			f.Rests = nemesis.Regularly(step.After)
			f.queue[0].After = 0
			break
		}
		if f.queue = f.queue[1:]; step.Form == script.Wait {
			f.Rests = nemesis.Regularly(step.Time)
			break
		}
		switch err := f.take(ctx, step); {
		case errors.Is(err, ErrGiveUp):
			f.queue = nil
		case f.Repeats, f.Own.Primitives[step.Form] != nil: // the next steps would build on it
			p.fail(err)
		case f.Caller == nil || !f.isCourtesy(step):
			p.noteOmission(step, err)
		}
		for _, node := range p.nodes {
			p.fail(p.processes[node].unstarted)
		}
	}
	p.proofs.Wait()
	if !slices.Equal(before, p.cutNow()) || expelled != len(p.removal.expelled) {
		f.changes++
	}
	return p.failure
}

// Heal implements Installed.
func (f *scriptedFault) Heal(ctx context.Context) nemesis.Outcome {
	if f.undone.Result != nemesis.ResultHealed || f.Own.Active == nil { // the primitives may have removed some nodes
		f.undone = f.healSteps(ctx)
	}
	return f.Own.heal(ctx, f.undone)
}

// healSteps takes the last steps, and undoes whatever the player has left.
func (f *scriptedFault) healSteps(ctx context.Context) nemesis.Outcome {
	p := f.player
	f.Step = nil
	f.notes = append(f.notes, f.takeNotes()...)
	ordered, cancel := f.By.Healing(ctx)
	defer cancel()
	if f.Caller != nil { // a call may take longer than any healing
		ordered = ctx
	}
	defer context.AfterFunc(ordered, p.stop)()
	if complete, _ := f.takeAll(ordered, f.last); !complete && f.Caller != nil { // the player undoes what these leave
		p.stopRepetitions()
		f.Caller.RequireAnother()
	}
	f.last = nil
	o := p.Heal(ctx)
	o.Parts, o.Combination = o.Combination.Actions, nil
	o.Targets, o.Changes, o.Notes = f.hit, f.changes, f.notes
	o.Untested = ""
	for _, a := range o.Parts {
		o.Untested = cmp.Or(o.Untested, a.Heal.Untested)
		if o.Failpoints == nil { // an earlier attempt may have repaired it
			o.Failpoints = a.Heal.Failpoints
		}
		for node := range a.Install.Processes {
			if _, seen := o.Processes[node]; !seen && a.Heal.Result == nemesis.ResultHealed { // a step has resumed it
				o.Processes[node] = a.Heal.Processes[node]
			}
		}
	}
	if f.CatchUp && o.Result == nemesis.ResultHealed {
		return o.Unless(f.awaitTargets(ctx))
	}
	return o
}

// awaitTargets waits until the targets have caught up.
func (f *scriptedFault) awaitTargets(ctx context.Context) error {
	ctx, cancel := f.By.Healing(ctx)
	defer cancel()
	return f.By.Each(f.hit, func(node string) error { return f.player.scene.AwaitCaughtUp(ctx, node) })
}
