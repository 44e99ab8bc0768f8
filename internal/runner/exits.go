package runner

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/internal/exits"
	"coup/systems"
)

// NameProcesses is the checker that reports unexpected exits of nodes.
const NameProcesses = checker.NameProcesses

// handleExits handles the exits that it has not seen yet. deaths lists all unexpected exits so far.
func (l *loop) handleExits(deaths []cluster.Death) {
	for _, death := range deaths[l.exitsSeen:] {
		if l.exitRules.AsConfigured(death) && !l.tooEarly(death) {
			l.selfExits++
			l.observer.Note(l.world.Now(), fmt.Sprintf("%s reached its leadership limit and exited", death.Node))
			l.injector.restartLater(death.Node, l.selfExits)
			continue
		}
		if death.Stopped {
			l.observer.Note(l.world.Now(), fmt.Sprintf("%s was stopped from outside coup (%s) and is being restarted",
				death.Node, death.Exit))
			l.injector.restartLater(death.Node, l.selfExits)
			continue
		}
		e := l.exit(death)
		if l.exitRules.IsSetup(e) {
			continue
		}
		l.deaths = append(l.deaths, e)
		if exits.FailedStarts(l.deaths, death.Node) <= exits.MaxStarts { // limit the notes about a node in a restart loop
			l.observer.Note(l.world.Now(), fmt.Sprintf("%s exited unexpectedly: %s", death.Node, death.Exit))
		}
		if l.live.stops && e.Again != "" && l.exitRules.Finding([]exits.Exit{e}, l.lives).Verdict == checker.Violation {
			l.live.report(death.Node + " crashed") // any other crash ends the run anyway
		}
		if l.exitRules.EndsRun(l.deaths) {
			l.dead = true
			l.announce(l.exitRules.Finding(slices.DeleteFunc(slices.Clone(l.deaths),
				func(e exits.Exit) bool { return e.Node != death.Node }), l.lives))
		} else if e.Again == "" {
			l.injector.restartLater(death.Node, l.selfExits)
		}
	}
	l.exitsSeen = len(deaths)
	l.lives.Prune(l.world.Now())
}

// tooEarly reports whether a node exited before it could have led for Options.MaxReign, because it reported shortly
// before that it was not the leader. After a clock fault it returns false, since the node's clock may have run fast.
func (l *loop) tooEarly(d cluster.Death) bool {
	ended := l.exitTime(d) // the node may have restarted and responded since
	followed, known := l.monitor.followed[d.Node]
	return known && !l.clocks && followed < ended && ended-followed < l.options.MaxReign*9/10
}

// exit collects what the run knows about a node that exited on its own.
func (l *loop) exit(d cluster.Death) exits.Exit {
	c := exits.Context{At: l.exitTime(d), Load: l.timeline.Load, LatestFault: l.successes.whole,
		ActiveFault: l.injector.acting(d.Node), Earlier: l.deaths}
	if _, simulated := l.world.(Simulation); !simulated && !d.Began.IsZero() {
		c.Began = l.world.Now() - time.Since(d.Began)
	}
	return l.lives.Exit(d, c)
}

// exitTime returns the time of an exit on the run's clock.
func (l *loop) exitTime(d cluster.Death) time.Duration {
	now := l.world.Now()
	if _, simulated := l.world.(Simulation); !simulated && !d.At.IsZero() {
		now -= time.Since(d.At)
	}
	return now
}

// exitRules returns the rules that classify the exits of the nodes.
func (s Setup) exitRules() exits.Rules {
	return exits.Rules{Patterns: systems.ExitPatternsOf(s.System), LimitedLeadership: s.Options.MaxReign > 0,
		MaxClockOffset: traits(s.System).MaxClockOffset, NoClockGuard: traits(s.System).AdminAPI()}
}

// checkExits adds a finding for each node that exited unexpectedly. It returns a *NodeFlagError if a node rejected a
// user-supplied argument.
func (r *running) checkExits(ctx context.Context) (refused error) {
	byNode := map[string][]exits.Exit{}
	for _, e := range r.deaths {
		byNode[e.Node] = append(byNode[e.Node], e)
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		found := r.exitRules().Finding(byNode[node], r.lives)
		refused = cmp.Or(refused, r.refused(byNode[node][0].Death, found))
		r.info.Findings = append(r.info.Findings, found)
		r.keepStartData(ctx, node, found, false)
	}
	return refused
}

// checkLogs adds the findings from the nodes' logs. Simulated nodes have no logs, and nodes with failpoints crash on
// request (raftnode also exits on every crash).
func (r *running) checkLogs() {
	if r.System != nil && !r.System.Traits().Failpoints {
		r.info.Findings = append(r.info.Findings, r.exitRules().LogFindings(r.Run.Dir(), r.deaths, r.lives)...)
	}
}
