package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge"
	"coup/internal/judge/exits"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// NameProcesses is the checker that reports unexpected exits of nodes.
const NameProcesses = checker.NameProcesses

// exitRules returns what the judge of exits needs to know about the system. Simulated nodes have no patterns.
func (s Setup) exitRules() exits.Rules {
	t := traits(s.System)
	rules := exits.Rules{Leadership: s.Options.MaxReign, MaxClockOffset: t.MaxClockOffset, NoClockGuard: t.AdminAPI,
		Start: t.Start, ParentRestartTime: t.ParentRestartTime()}
	rules.QuorumLossExit = t.QuorumLossExit
	rules.ExpectedErrors = t.ExpectedErrors
	rules.Members = members(s.Options)
	rules.UnseenSenders = s.Options.Environment == "docker" || t.Attached != nil
	if s.System != nil {
		rules.Patterns = exits.Patterns(systems.ExitPatternsOf(s.System))
		added, _ := s.upgradeRules()
		rules.Patterns.Broken = slices.Concat(added, rules.Patterns.Broken)
	}
	return rules
}

// An exitTracker holds what the judge of exits needs during a run, and what that judge has decided.
type exitTracker struct {
	nopTracker
	rules       exits.Rules
	feed        *exitFeed
	responses   responses
	incidents   []record.Incident // as recorded, except for log lines
	faultEvents []nemesis.Event   // as recorded, except for the first start
	selfExits   int               // leaders that exited after Options.MaxReign
	dead        bool              // one of the exits ends the run
}

// faulted implements tracker. It waits for the next response of each node that has been healed.
func (t *exitTracker) faulted(e nemesis.Event) {
	t.faultEvents = append(t.faultEvents, e)
	if e.Phase == nemesis.Heal {
		install := t.faultEvents[slices.IndexFunc(t.faultEvents, func(o nemesis.Event) bool { return o.ID == e.ID })]
		for _, node := range install.Targets {
			t.responses.await(node, e.End, excuses.BreaksDisk(catalogue.EffectOf(install)))
		}
		for _, a := range e.Actions() {
			if excuses.BreaksDisk(catalogue.EffectOf(a.Install)) {
				for _, node := range a.Install.Targets {
					t.responses.await(node, e.End, true)
				}
			}
		}
	}
}

// An exitFeed returns each exit of a cluster once.
type exitFeed struct {
	cluster cluster.Cluster // nil if only the World reports exits
	seen    int
}

// next returns the new exits. unexpected is Round.Deaths.
func (f *exitFeed) next(unexpected []cluster.Death) []cluster.Death {
	switch c := f.cluster.(type) {
	case interface{ TakeExits() []cluster.Death }: // see package nodes
		return c.TakeExits()
	case cluster.ExitReporter:
		unexpected = c.Unexpected()
	}
	fresh := unexpected[min(f.seen, len(unexpected)):]
	f.seen += len(fresh)
	return fresh
}

// handleExits records the new exits, and restarts their nodes or ends the run.
func (l *loop) handleExits(unexpected []cluster.Death) {
	for _, death := range l.exits.feed.next(unexpected) {
		l.recordExit(death)
		reaction, now := l.exits.rules.React(l.evidence()), l.world.Now()
		switch {
		case reaction.Excuse == excuses.PlannedExit:
			l.exits.selfExits++
			l.probe.Exited(death.Node, l.onClock(death.At))
			l.observer.Note(now, fmt.Sprintf("%s reached its leadership limit and exited", death.Node))
		case reaction.Excuse == excuses.OutsideStop:
			l.observer.Note(now, fmt.Sprintf("%s was stopped from outside coup (%s) and is being restarted", death.Node,
				death.Exit))
		case reaction.Reason.Verdict != "" && !reaction.Looping && death.Permit != cluster.AnyExit:
			l.observer.Note(now, fmt.Sprintf("%s exited unexpectedly: %s", death.Node, death.Exit))
		}
		switch {
		case reaction.EndsRun:
			l.exits.dead = true
			l.announce(reaction.Reason)
		case reaction.Restart:
			l.injector.restartLater(death.Node, l.exits.selfExits)
		case l.live.stops && death.Permit == "" && reaction.Reason.Verdict == record.Violation:
			l.live.report(death.Node + " crashed")
		case death.Permit == "" && reaction.Reason.Verdict == record.Violation:
			l.live.crash = cmp.Or(l.live.crash, death.Node+" crashed")
		}
	}
}

// recordExit records an exit together with the node's last responses.
func (l *loop) recordExit(d cluster.Death) {
	i := l.exits.rules.Incident(d, l.onClock)
	i.Exit.Responded, i.Injecting = l.exits.responses.before(d.Node, i.At), l.injector.injections()
	if followed := l.monitor.followed[d.Node]; followed < i.At { // the node may have restarted and responded since
		i.Exit.Followed = followed
	}
	l.exits.responses.await(d.Node, i.At, false)
	if latest := l.exits.responses.before(d.Node, record.Never); latest > max(i.At, 0) {
		l.responded(d.Node, latest)
	}
	l.recordIncident(i)
}

// onClock converts a time of the machine to the run's clock. An unknown time is taken for the present.
func (l *loop) onClock(at time.Time) time.Duration {
	if _, simulated := l.world.(Simulation); simulated || at.IsZero() {
		return l.world.Now()
	}
	return l.world.Now() - time.Since(at)
}

// evidence returns the part of the record so far that the judge of exits reads.
func (l *loop) evidence() record.Evidence {
	faults, _ := judge.JoinFaults(l.exits.faultEvents) // the verdict reports a malformed record
	return record.Evidence{Faults: faults, Incidents: l.exits.incidents, Timeline: l.timeline}
}

// recordLastExits records the exits that were reported after the loop had ended, and returns their number. It ignores
// those that the removal of the cluster may have caused.
func (r *running) recordLastExits() (n int) {
	if r.loop == nil {
		return 0
	}
	problems := len(r.loop.problems)
	for _, d := range r.exits.next(nil) {
		if r.dismantled.IsZero() || d.At.Before(r.dismantled) {
			r.loop.recordExit(d)
			n++
		}
	}
	r.info.Problems = append(r.info.Problems, r.loop.problems[problems:]...)
	return n
}

// dismantle notes that coup begins to stop the nodes for good.
func (r *running) dismantle() {
	if r.dismantled.IsZero() {
		r.dismantled = time.Now()
	}
}

// followUpExits preserves the data on which nodes have failed. It returns a *NodeFlagError if a node rejected a
// user-supplied argument.
func (r *running) followUpExits(ctx context.Context) (refused error) {
	if r.loop == nil {
		return nil
	}
	evidence := r.loop.evidence()
	for _, found := range r.loop.exits.rules.Judge(evidence).Reasons {
		a := found.Anomaly
		if found.Checker != NameProcesses || !isExit(found) {
			continue
		}
		first := slices.IndexFunc(evidence.Incidents,
			func(i record.Incident) bool { return i.Exit != nil && i.Node == a.Nodes[0] })
		refused = cmp.Or(refused, r.refused(evidence.Incidents[first], found))
		if found.At >= evidence.Timeline.Formed { // otherwise that cluster was discarded
			r.keepStartData(ctx, a.Nodes[0], found, false)
		}
	}
	return refused
}

// isExit reports whether a reason is about an exit that was seen.
func isExit(r record.Reason) bool {
	return r.Anomaly != nil && r.Anomaly.Crash != nil && r.Anomaly.Crash.Status != "" &&
		r.Anomaly.Kind != record.AnomalyLoggedCrash
}
