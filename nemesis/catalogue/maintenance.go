package catalogue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/maintenance"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
	"coup/nemesis/script"
)

// This file has the faults of a maintenance operation. In their scripts, $op stands for its name.

var scenarios = []nemesis.Scenario{nemesis.UnderLoad, nemesis.WithKill, nemesis.WithIdleKill, nemesis.WithKillAll,
	nemesis.WithPause, nemesis.WithStall, nemesis.WithCrashPoint,
	nemesis.DuringCatchUp, nemesis.DuringRejoin, nemesis.DuringElection, nemesis.DuringReconfig}

// MaintenanceFaults returns an operation's fault for each scenario.
func MaintenanceFaults(m maintenance.Operation) (all []nemesis.Fault) {
	for _, s := range scenarios {
		all = append(all, m.Fault(s, scenarioFault(&m, s)))
	}
	return all
}

// findMaintenance returns the fault that a name such as compact+kill describes. It cannot be injected, because only the
// system knows how to perform the operation.
func findMaintenance(name string) (f nemesis.Fault, found bool) {
	operation, scenario, _ := strings.Cut(name, "+")
	m, s := &maintenance.Operation{Name: operation}, nemesis.Scenario(scenario)
	if !slices.Contains(scenarios, s) || !nemesis.ValidName.MatchString(operation) {
		return f, false
	}
	return m.Fault(s, scenarioFault(m, s)), true
}

// scenarioFault returns the parts of an operation's fault that depend on the scenario.
func scenarioFault(m *maintenance.Operation, s nemesis.Scenario) (f nemesis.Fault) {
	run, restarts := "run "+m.Name+" on one node", " during or just after it; it restarts later"
	switch s {
	case nemesis.UnderLoad:
		f = underLoad(m, nemesis.Fault{Class: nemesis.ClassOperator, Evidence: []nemesis.Evidence{nemesis.OfMaintenance},
			KeepsQuorum: true, Effect: nemesis.Effect{Quorum: faultspec.QuorumKept},
			Summary: "run " + m.Name + " repeatedly while clients work, also twice at once"})
	case nemesis.WithKill:
		f = interrupting(m, s, primitive.Killing.Fault)
		f.Summary, f.KeepsQuorum = run+", and kill that node"+restarts, true
	case nemesis.WithIdleKill:
		f = interrupting(m, s, primitive.Killing.Fault)
		f.Summary = "stop the clients, " + run + ", and kill that node" + restarts
	case nemesis.WithKillAll:
		f = interrupting(m, s, primitive.Killing.Fault)
		f.Summary, f.Minimum = "run "+m.Name+" wherever it can run, and kill all nodes during or just after it; "+
			"they restart later", 2
	case nemesis.WithPause:
		f = interrupting(m, s, primitive.Freezing.Fault)
		f.Summary = run + ", and pause that node during or just after it; it resumes later"
	case nemesis.WithStall:
		f = m.Triggering("stall")
		f.Summary = run + ", and block one of its file operations; the call proceeds later"
		f.KeepsQuorum, f.Stalls = false, true
	case nemesis.WithCrashPoint:
		f = m.Triggering("kill")
		f.Summary = run + ", and cut the power at one of its file operations or log lines; it restarts later"
	case nemesis.DuringCatchUp:
		f = accompanying(m, s, duringCatchUp(m), primitive.Killing.Fault)
		f.Summary = "kill a follower, and run " + m.Name + " repeatedly from its restart until it has caught up"
		f.KeepsQuorum, f.Minimum = true, 3
	case nemesis.DuringRejoin:
		f = accompanying(m, s, duringRejoin(m), primitive.Isolating.Fault)
		f.Summary = "partition a follower, and run " + m.Name + " repeatedly until it has received what it missed"
		f.KeepsQuorum, f.Minimum = true, 3
	case nemesis.DuringElection:
		f = accompanying(m, s, duringElection, primitive.IsolateLeader)
		f.Summary = "partition the leader from all other nodes, and run " + m.Name + " repeatedly meanwhile"
		f.Uses = append(slices.Clone(f.Uses), nemesis.ToReportLeader)
		f.KeepsQuorum = false // an operation such as a leader transfer can keep an election from ending
	case nemesis.DuringReconfig:
		f = m.During(player.ConcurrentReconfig)
		f.Summary = "run " + m.Name + " repeatedly while members are added and removed, and the leader fails"
	}
	return f
}

// performing fills in f as a fault whose script performs an operation.
func performing(m *maintenance.Operation, s nemesis.Scenario, sc player.Scripted, f nemesis.Fault) nemesis.Fault {
	if !nemesis.ValidName.MatchString(m.Name) { // ValidateMaintenance reports that
		return f
	}
	f.Name = s.Of(m.Name)
	sc.Inject = strings.ReplaceAll(sc.Inject, "$op", m.Name)
	sc.Held = strings.ReplaceAll(sc.Held, "$op", m.Name)
	sc.Healing = strings.ReplaceAll(sc.Healing, "$op", m.Name)
	return sc.On(f)
}

// The parts of the script that calls an operation under load.
const (
	firstCall = "call $op on any as called; choose any as second"
	oneCall   = "call $op on called"
	twoCalls  = "call $op on called+second"
	sameTwice = "begin $op on called; call $op on called" // if no second node has the operation's role
)

// underLoad fills in f as a fault that alternates between two calls at once and a single one.
func underLoad(m *maintenance.Operation, f nemesis.Fault) nemesis.Fault {
	rest := fmt.Sprint("wait ", maintenance.CallInterval)
	typical := player.Scripted{Inject: firstCall, Held: strings.Join([]string{rest, twoCalls, rest, oneCall}, "; ")}
	f = performing(m, nemesis.UnderLoad, typical, f)
	f.Do = func(ctx context.Context, scene *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		r := m.Prepare(ctx, scene)
		calls := &loadCalls{Caller: r, rest: rest}
		sc := player.Scripted{Inject: firstCall, Caller: r, More: calls.next, Cast: map[string][]string{"called": r.Order()[:1]}}
		sc.Own.Primitives = map[script.Form]player.Primitive{script.Choose: calls.chooseSecond}
		sc.Own.Evidence = func(o *nemesis.Outcome) { o.Targets = slices.Sorted(slices.Values(calls.nodes)) }
		active, outcome := performing(m, nemesis.UnderLoad, sc, f).Do(ctx, scene)
		return r.Confirming(active, outcome, func() time.Time { return calls.last })
	}
	return f
}

// loadCalls generates the steps of that fault.
type loadCalls struct {
	*maintenance.Caller
	rest   string
	nodes  []string  // the one or two that are called
	rested bool      // the previous step was rest
	called bool      // the previous steps were calls
	turn   int       // how often they were
	last   time.Time // when the latest call ended
}

// chooseSecond selects a second node with the operation's role, or else the first again.
func (c *loadCalls) chooseSecond(ctx context.Context, step *player.Step) error {
	c.nodes = c.FirstTwo(ctx)
	c.called = true
	step.Nodes = c.nodes[len(c.nodes)-1:]
	return nil
}

func (c *loadCalls) next(context.Context) ([]script.Step, error) {
	if c.called {
		c.Running.Wait()
		c.last = time.Now()
	}
	// Without a write, further calls could turn short interruptions into an outage, or excuse a real one.
	changed, known := c.Written(c.last)
	c.called = c.rested && (changed || !known)
	c.rested = !c.called
	text := c.rest
	if c.called {
		c.turn++
		text = []string{oneCall, twoCalls}[c.turn%2]
	}
	if text == twoCalls && len(c.nodes) == 1 {
		text = sameTwice
	}
	naming := strings.NewReplacer("$op", c.Name)
	return script.MustContinue(naming.Replace(firstCall), naming.Replace(text)), nil
}

// An interruption describes a script that crashes or pauses nodes during a call, or just after it. An operation may
// return before its work is done. With the clients stopped, the disk shows when that is.
type interruption struct {
	scenario nemesis.Scenario
	idle     bool          // the clients are stopped
	percent  int           // of the time of an undisturbed call, after which a second is interrupted; 0 for no second
	awaits   bool          // the background work of the only call must begin
	quiet    time.Duration // unless 0, the disk must then be quiet for so long
	delay    time.Duration // otherwise, this time passes
}

func (i interruption) script() player.Scripted {
	var lines []string
	add := func(wanted bool, format string, arguments ...any) {
		if wanted {
			lines = append(lines, fmt.Sprintf(format, arguments...))
		}
	}
	called, victim, inside := "any", "called", i.percent > 0
	if inside {
		victim = "busy"
	}
	if i.scenario == nemesis.WithKillAll {
		called, victim = "all", "all"
	}
	add(i.idle && !inside, "stop clients")
	add(true, "call $op on %s as called", called) // which also shows that the operation works
	if inside {
		add(true, "wait %v", maintenance.CallInterval)
		add(i.idle, "stop clients")
		add(true, "begin $op on %s as busy", strings.Replace(called, "any", "called", 1))
		add(true, "wait for %d percent of the call", i.percent)
	} else {
		add(i.awaits, "wait for background work")
		add(i.quiet > 0, "wait for %v of quiet disk", i.quiet)
		add(i.quiet == 0 && i.delay >= time.Millisecond, "wait %v", i.delay)
	}
	add(i.scenario != nemesis.WithPause, "crash %s as victim", victim)
	add(i.scenario == nemesis.WithPause, "pause %s as victim", victim)
	add(i.idle, "start clients")
	return player.Scripted{Inject: strings.Join(lines, "\n"), Targets: "victim"}
}

// justAfter holds the longest delays from the end of an operation to its fault. Many programs make the result durable
// only with their next periodic sync.
var justAfter = []time.Duration{time.Millisecond, 30 * time.Millisecond, 150 * time.Millisecond}

func chooseInterruption(rng nemesis.Rand, s nemesis.Scenario, r *maintenance.Caller) interruption {
	inside, percent := rng.IntN(5) < 2, 1+rng.IntN(99)
	i := interruption{scenario: s, delay: nemesis.Portion(rng, justAfter[rng.IntN(len(justAfter))])}
	i.idle = s == nemesis.WithIdleKill || s != nemesis.WithKill && rng.IntN(3) == 0
	settles := rng.IntN(4) > 0
	quiet := maintenance.ShortestQuiet + nemesis.Portion(rng, maintenance.LongestQuiet-maintenance.ShortestQuiet)
	if inside && (s != nemesis.WithIdleKill || rng.IntN(2) == 0) { // the other scenarios interrupt enough calls
		i.percent = percent
	}
	// Most faults are aimed at work that is known to begin late. Otherwise one of them waits to see if any does.
	late, known := r.BackgroundWork()
	choice := rng.IntN(4)
	i.awaits = r.SeesDisks() && (late && choice < 3 || !known && choice == 0)
	if r.SeesDisks() && i.idle && settles {
		i.quiet = quiet
	}
	return i
}

// interrupting fills in f as a fault that plays a random interruption.
func interrupting(m *maintenance.Operation, s nemesis.Scenario, f nemesis.Fault) nemesis.Fault {
	typical := interruption{scenario: s, percent: 50}
	if s == nemesis.WithIdleKill {
		typical = interruption{scenario: s, idle: true, quiet: maintenance.LongestQuiet}
	}
	f = performing(m, s, typical.script(), f)
	f.Do = func(ctx context.Context, scene *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		r := m.Prepare(ctx, scene)
		sc := chooseInterruption(scene.Rand, s, r).script()
		if sc.Caller = r; s != nemesis.WithKillAll {
			sc.Cast = map[string][]string{"called": r.Order()[:1]}
		}
		return r.Interrupted(performing(m, s, sc, f).Do(ctx, scene))
	}
	return f
}

const (
	// discardBacklog lets the other nodes discard what the lagging one needs.
	discardBacklog = "call $op on all except lagging\n"
	// catchingUp lets the calls go on after the node seems to have caught up, because many systems do not report that.
	// The checkers decide whether it was too slow.
	catchingUp = "\nwait until lagging caught up within 8s\nwait 700ms\nstop maintenance"
)

func duringCatchUp(m *maintenance.Operation) player.Scripted {
	healing := fmt.Sprint(discardBacklog, "start lagging\nrun $op on lagging every ", maintenance.CatchUpRest)
	if m.On == nemesis.RoleLeader { // it may start an election each time
		healing = fmt.Sprint("start lagging\nrun $op on all every ", maintenance.CallInterval)
	}
	return player.Scripted{Inject: "crash follower as lagging", Healing: healing + catchingUp}
}

// duringRejoin partitions a follower. Unlike a node that restarts, it accepts requests and has open watches when the
// data that it missed arrives.
func duringRejoin(m *maintenance.Operation) player.Scripted {
	calls := discardBacklog + "queue $op on lagging"
	if m.On == nemesis.RoleLeader {
		calls = fmt.Sprint("run $op on all every ", maintenance.CallInterval, " except lagging")
	}
	return player.Scripted{Inject: "isolate follower as lagging", Healing: calls + "\nheal lagging" + catchingUp}
}

var duringElection = player.Scripted{
	Inject:  fmt.Sprint("run $op on all every ", maintenance.CallInterval, "\nisolate leader"),
	Healing: "stop maintenance",
}

// accompanying fills in f as a fault whose script repeats an operation while the cluster recovers.
func accompanying(m *maintenance.Operation, s nemesis.Scenario, sc player.Scripted, f nemesis.Fault) nemesis.Fault {
	f = performing(m, s, sc, f)
	f.Do = func(ctx context.Context, scene *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		sc := sc
		sc.Caller = m.Prepare(ctx, scene)
		lagging := nemesis.Without(sc.Caller.Order(), scene.Leader)[:1]
		sc.Cast = map[string][]string{"lagging": lagging}
		if clients, notifies := scene.View.(nemesis.WorkloadNotifier); notifies && s == nemesis.DuringRejoin {
			clients.AnnounceLag(ctx, lagging[0])
		}
		return sc.Caller.Beside(performing(m, s, sc, f).Do(ctx, scene))
	}
	return f
}
