package runner

import (
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/workload"
)

const (
	// A cluster is calm once the workload has run for calmAfter without a fault, a failed request or a change of status.
	// It is then polled every calmPoll, because the polls would otherwise cost more than its nodes do.
	calmAfter = 3 * time.Second
	calmPoll  = time.Second
	// scriptPoll is the time between two rounds while the poller is unhurried.
	scriptPoll = 400 * time.Millisecond
)

// A poller paces the rounds of status requests, of which at most one is pending.
type poller struct {
	nopTracker
	every, began time.Duration
	pending      bool
	disturbed    time.Duration // when the cluster was last seen not to be calm
	calm         bool
	unhurried    bool // a script is playing or the machine is overloaded, and no step waits for the nodes' status
}

// completed implements tracker. A comparison that fails is a normal result.
func (p *poller) completed(_ workload.Op, done *history.Op) {
	if done.Outcome == history.Info || done.Outcome == history.Fail && done.Error != history.ErrorMismatch {
		p.disturbed = max(p.disturbed, done.Return)
	}
}

// interval returns the time between two rounds.
func (p poller) interval() time.Duration {
	switch {
	case p.calm:
		return calmPoll
	case p.unhurried:
		return scriptPoll
	}
	return p.every
}

// due returns when the next round begins.
func (p poller) due() time.Duration {
	if p.pending {
		return record.Never
	}
	return p.began + p.interval()
}

// mayBeCalm reports whether the nodes are real, and nothing but coup adds, removes or restarts them.
func (l *loop) mayBeCalm() bool {
	return (l.options.Environment == "netns" || l.options.Environment == "docker") && !l.traits.Preexisting()
}

// poll begins a round if one is due.
func (l *loop) poll(now time.Duration) {
	if !l.mayBeCalm() || !l.injector.running || !l.injector.idle() {
		l.poller.disturbed = now
	}
	l.poller.calm = now >= l.poller.disturbed+calmAfter
	sparing := l.injector.playsRandomScript() || l.relief.active()
	l.poller.unhurried = l.mayBeCalm() && sparing && !l.injector.watch.isAwaited(now)
	if now >= l.poller.due() {
		l.poller.pending, l.poller.began = true, now
		l.world.Observe(l.observed)
	}
}

// playsRandomScript reports whether all that is going on is a random script with steps left.
func (s *injector) playsRandomScript() bool {
	return !slices.ContainsFunc(s.lanes, func(l *lane) bool {
		return l.Active == nil || !l.Active.Incomplete || !player.IsRandom(s.faults[l.fault])
	})
}

// observed handles a round of status responses from the nodes.
func (l *loop) observed(round Round) {
	l.poller.pending, l.round = false, round
	present := nemesis.Without(round.Present, l.traits.Witnesses...)
	if len(present) > 0 && !slices.Equal(present, l.nodes) {
		l.nodes = present
		if l.generator != nil {
			l.generator.Ask(l.nodes)
		}
	}
	news, leaders := l.monitor.saw(round.Nodes)
	agreed := l.lacks(disagreement).none()
	if len(news) > 0 || len(round.Deaths) > 0 || !agreed {
		l.poller.disturbed = l.world.Now()
	}
	for _, o := range news {
		if err := l.recorder.Observation(o); err != nil {
			l.problem("An observation could not be recorded: %v.", err)
		}
	}
	if l.options.guarantee().AllowsLoss() {
		l.monitor.roles = append(l.monitor.roles, news...)
	}
	for _, leader := range leaders {
		l.observer.Leader(leader)
	}
	for _, t := range l.trackers {
		t.observed(round.Nodes)
	}
	l.handleExits(round.Deaths)
	l.pollLogs()
	if l.start != nil && l.start.pending != nil {
		l.giveUp(*l.start.pending)
	}
	if round.Failure != nil {
		l.problem("coup has lost control of the nodes: %v.", round.Failure)
	}
	l.injector.schedule.Polled(schedule.Status{Nodes: l.nodes, Responses: l.writers.required(round.Nodes),
		Changes: news, Agreed: agreed, SelfExits: l.exits.selfExits})
	for _, o := range round.Nodes {
		if o.Error == "" && (o.Role != "" || o.Term > 0) { // a connection alone may have reached only Docker's proxy
			l.responded(o.Node, o.Asked)
		}
	}
}

// lacks returns why the nodes are not yet in the state that why checks for. If the nodes do not
// report a leader, it only checks that they all respond.
func (l *loop) lacks(why func([]record.Observation) shortfall) shortfall {
	if !l.traits.Leader {
		why = unresponsive
	}
	return why(l.writers.required(l.round.Nodes))
}

// omitWitnesses keeps clients away from the nodes that only vote.
func (l *loop) omitWitnesses() {
	servers := nemesis.Without(l.nodes, l.traits.Witnesses...)
	switch unknown := nemesis.Without(l.traits.Witnesses, l.nodes...); {
	case len(unknown) > 0:
		l.problem("The witness %q is not a node: choose among %s.", unknown[0], strings.Join(l.nodes, ", "))
	case len(servers) == 0 && len(l.nodes) > 0:
		l.problem("All nodes are declared to be witnesses: list only those that serve no clients.")
	default:
		l.nodes = servers
	}
}
