package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis/script"
)

// A scripted describes a built-in fault that plays a script. The schedule decides how long such a fault lasts, so the
// script has three parts. In each, $election and $rejoin stand for the times that an election and a catch-up may take.
//
// The events of the fault describe it as a whole, so it has one cause. Its actions are the [Outcome.Parts].
type scripted struct {
	inject  string // the steps that bring the fault about
	held    string // those that follow while it is active; the first is a delay, and they wait for no event
	healing string // those before whatever is left is undone

	targets string // the name of the fault's targets; by default, they are those of its first action
	event   string // a clause for Connections.After, in which $NAME stands for nodes
	// vary, if not nil, adapts a copy of the description to one injection. After an error, the fault is skipped.
	vary func(ctx context.Context, s *Scene, sc *scripted) error

	// Only vary sets these.
	cast  map[string][]string // the nodes for some names, whatever their steps select
	traps []cluster.Trap      // for the step hold
	first []script.Step       // generated steps that precede those of inject
	// more, if not nil, generates further steps whenever those of held have run out.
	more func(ctx context.Context) []script.Step
}

// on fills in f as that fault.
func (sc scripted) on(f Fault) Fault {
	parts := sc.parse(0)
	if sc.healing != "" && sc.held == "" {
		parts[1] = []script.Step{{Form: script.Wait, Time: time.Second}}
	}
	f.Steps = script.Script{Steps: slices.Concat(parts[:]...)}.Lines()
	f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) { return sc.install(ctx, s, f.Name) }
	return f
}

// rejoinWait, plus a failover, is how long a node gets to catch up.
const rejoinWait = 1500 * time.Millisecond

// parse returns the steps of the three parts, for a system with some failover time.
func (sc scripted) parse(failover time.Duration) (parts [3][]script.Step) {
	times := strings.NewReplacer("$election", (electionWait + failover).String(),
		"$rejoin", (rejoinWait + failover).String())
	text, parsed := "", 0
	for i, part := range []string{sc.inject, sc.held, sc.healing} {
		if part != "" {
			text += times.Replace(part) + "\n"
			parts[i] = mustParse(text).Steps[parsed:]
			parsed += len(parts[i])
		}
	}
	return parts
}

func mustParse(text string) script.Script {
	s, err := script.Parse(text)
	if err != nil {
		panic(fmt.Sprintf("a built-in script is invalid: %v", err))
	}
	return s
}

func (sc scripted) install(ctx context.Context, s *Scene, name string) (Installed, Outcome) {
	if sc.vary != nil {
		if err := sc.vary(ctx, s, &sc); err != nil {
			return nil, Skipped(err)
		}
	}
	parts := sc.parse(cluster.TraitsOf(s.Cluster).Failover)
	f := &scriptedFault{scripted: sc, name: name, queue: parts[1], last: parts[2]}
	f.By = Executor{s.Cluster}
	f.player = newBuiltInPlayer(ctx, s, script.Script{Steps: parts[0]}.Has(script.RequireCatchUp))
	f.player.network.aim = sc.traps
	defer context.AfterFunc(ctx, f.player.stop)()
	complete, err := f.takeAll(ctx, append(sc.first, parts[0]...))
	f.player.startClients()
	done := func(a *ScriptAction) bool { return a.Install.Result != ResultSkipped || a.Install.Links != nil }
	if f.player.proofs.Wait(); !slices.ContainsFunc(f.player.actions, done) || errors.Is(err, errNoTraffic) {
		if f.last = nil; f.Heal(ctx).Result == ResultHealed {
			return nil, Skipped(cmp.Or(err, errors.New("it "+f.player.unfinished)))
		}
	}
	outcome := f.injected(ctx, err)
	if !complete || outcome.Result != ResultInstalled {
		f.last = nil
	} else {
		f.Step = f.proceed
		f.Failure = f.proceed(ctx)
	}
	return f, outcome
}

// newBuiltInPlayer returns a player whose steps are still to be added. tests means that they require progress.
func newBuiltInPlayer(ctx context.Context, s *Scene, tests bool) *player {
	watcher, watches := s.View.(Watcher)
	if !watches {
		watcher = stopwatch(time.Now())
	}
	p := newPlayer(script.Script{}, s, watcher, playOptions{})
	p.builtIn = true
	p.began = p.now()
	p.unfinished = ""
	p.resolver = script.NewResolver(playerCluster{p, ctx})
	if p.consensus = tests && s.owesProgress(ctx); !tests {
		p.auditor = nil
	}
	return p
}

// A stopwatch is a [Watcher] that knows only the time since it was started.
type stopwatch time.Time

func (s stopwatch) Watch() Watch { return Watch{Now: time.Since(time.Time(s))} }

// A scriptedFault is an active [scripted] fault.
type scriptedFault struct {
	PeriodicFault
	scripted
	name   string
	player *player

	queue, last []script.Step // what is left of held and healing
	hit         []string      // the targets
	changes     int           // of the partition, since the injection
}

// take plays one step.
func (f *scriptedFault) take(ctx context.Context, step script.Step) error {
	p := f.player
	if nodes := f.cast[step.Name]; nodes != nil {
		step.Nodes = nodes
	}
	p.script.Steps = append(p.script.Steps, step)
	return p.take(ctx, len(p.script.Steps)-1)
}

// courtesies are the waits that only give nodes some time.
var courtesies = []script.Form{script.AwaitCatchUp, script.AwaitTimeout, script.AwaitResponse}

// takeAll plays steps until one fails that the others depend on. It returns an error if that was to change the cluster.
func (f *scriptedFault) takeAll(ctx context.Context, steps []script.Step) (complete bool, _ error) {
	for _, step := range steps {
		err := f.take(ctx, step)
		if errors.Is(err, errMissed) { // the run has recorded the outage
			return false, nil
		}
		if err == nil || slices.Contains(courtesies, step.Form) {
			continue
		}
		f.player.noteOmission(step, err)
		switch {
		case step.Name != "" && !primitives[step.Form].disturbs, step.Form == script.Start: // the run reports an exit
			return false, nil
		case primitives[step.Form].disturbs:
			return false, err
		}
	}
	return true, nil
}

// injected returns the outcome of the injection, which has ended with err.
func (f *scriptedFault) injected(ctx context.Context, err error) Outcome {
	p := f.player
	o := Outcome{Targets: p.resolver.Named(f.targets), Processes: map[string]cluster.ProcessState{}}
	for _, a := range p.actions {
		maps.Copy(o.Processes, a.Install.Processes)
		o = o.and(a.Install.Outcome)
	}
	o.Result, o.Reason = ResultInstalled, ""
	err = cmp.Or(p.failure, err)
	p.failure = nil
	if n := &p.network; len(n.cuts) > 0 { // checkers rely on the cut that holds from now on
		o.Links = nil
		var unopened error
		o.Probes, unopened = p.probeOpenLinks(ctx)
		err = cmp.Or(err, unopened)
		for _, c := range n.cuts {
			o.Links = append(o.Links, minus(c.links, o.Links)...)
			o.Probes = append(o.Probes, c.Install.Probes...)
		}
	}
	if traps := p.network.traps; traps != nil {
		err = cmp.Or(err, traps.look(ctx))
		o.Connections = &Connections{Catches: traps.catches}
		if p.unfinished == "" {
			o.Connections.After = os.Expand(f.event, func(name string) string {
				return strings.Join(p.resolver.Named(name), " ")
			})
		}
	}
	if err == nil {
		o.Notes = f.takeNotes()
	}
	f.hit = o.Targets
	return o.Unless(err)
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
	before := p.cutNow()
	for {
		if len(f.queue) == 0 && f.more != nil {
			f.queue = f.more(ctx)
		}
		if len(f.queue) == 0 {
			f.Step = nil
			break
		}
		step := p.drawn(f.queue[0])
		if step.After > 0 {
			f.Rests = Regularly(step.After)
			f.queue[0].After = 0
			break
		}
		if f.queue = f.queue[1:]; step.Form == script.Wait {
			f.Rests = Regularly(step.Time)
			break
		}
		p.noteOmission(step, f.take(ctx, step))
		for _, node := range p.nodes {
			p.fail(p.processes[node].unstarted)
		}
	}
	p.proofs.Wait()
	if !slices.Equal(before, p.cutNow()) {
		f.changes++
	}
	return p.failure
}

// Heal implements Installed.
func (f *scriptedFault) Heal(ctx context.Context) Outcome {
	p := f.player
	f.Step = nil
	notes := f.takeNotes()
	ordered, cancel := f.By.Healing(ctx)
	defer cancel()
	defer context.AfterFunc(ordered, p.stop)()
	_, _ = f.takeAll(ordered, f.last) // the player undoes whatever these leave
	f.last = nil
	o := p.Heal(ctx)
	o.Parts, o.Combination = o.Combination.Actions, nil
	o.Targets, o.Changes, o.Notes = f.hit, f.changes, notes
	o.Untested = ""
	for _, a := range o.Parts {
		o.Untested = cmp.Or(o.Untested, a.Heal.Untested)
		if o.Failpoints == nil { // an earlier attempt may have repaired it
			o.Failpoints = a.Heal.Failpoints
		}
		for node := range a.Install.Processes {
			if _, seen := o.Processes[node]; !seen && a.Heal.Result == ResultHealed { // a step has resumed it
				o.Processes[node] = a.Heal.Processes[node]
			}
		}
	}
	return o
}
