package runner

import (
	"slices"
	"time"

	"coup/checker/record"
	"coup/nemesis"
	"coup/workload"
)

// A notifier tells the workload about faults, leaders and silent nodes.
type notifier struct {
	nopTracker
	now         func() time.Duration
	listener    workload.Listener // the load, if it adapts to events
	claimants   []string          // the nodes that reported being the leader in the last round of observations
	toldLeaders []string          // the leaders that the listener knows
	silent      map[string]bool   // nodes whose last status request failed
}

func (n *notifier) observed(round []record.Observation) {
	n.notifyLeader(round)
	n.notifyLeaders(round)
	n.notifySilence(round)
}

// notify passes an event to the workload, if it adapts to events.
func (n *notifier) notify(kind workload.NoticeKind, nodes ...string) {
	if n.listener != nil {
		n.listener.Notify(n.now(), workload.Notice{Kind: kind, Nodes: nodes})
	}
}

// faulted notifies the workload that a fault was injected or healed.
func (n *notifier) faulted(e nemesis.Event) {
	switch {
	case e.Result == nemesis.ResultSkipped:
	case e.Phase == nemesis.Install:
		n.notify(workload.FaultInjected, e.Targets...)
	case e.Phase == nemesis.Heal:
		n.notify(workload.FaultHealed, e.Targets...)
	}
}

// notifyLeader notifies the workload of a new leader. Most systems report no terms, so a leader is recognized by its
// role. While several nodes claim it, the one that did so last counts, since a deposed leader may not have noticed.
func (n *notifier) notifyLeader(round []record.Observation) {
	var claimants []string
	for _, o := range round {
		if o.Error == "" && o.Role == roleLeader {
			claimants = append(claimants, o.Node)
		}
	}
	if fresh := nemesis.Without(claimants, n.claimants...); len(fresh) > 0 {
		n.notify(workload.LeaderElected, fresh[0])
	} else if len(claimants) == 1 && len(n.claimants) > 1 {
		n.notify(workload.LeaderElected, claimants[0])
	}
	n.claimants = claimants
}

// notifyLeaders notifies the workload whenever the set of leaders changes, and once it has begun. The leaders of shards
// are no rivals.
func (n *notifier) notifyLeaders(round []record.Observation) {
	var leaders []string
	for _, o := range round {
		if o.Error == "" && o.Role == roleLeader && len(o.Of) == 0 {
			leaders = append(leaders, o.Node)
		}
	}
	if n.listener != nil && !slices.Equal(leaders, n.toldLeaders) {
		n.toldLeaders = leaders
		n.notify(workload.LeadersChanged, leaders...)
	}
}

// notifySilence notifies the workload of nodes that have stopped or resumed responding. That also covers nodes that
// crash on their own, or at a time that the fault does not control.
func (n *notifier) notifySilence(round []record.Observation) {
	if n.silent == nil {
		n.silent = make(map[string]bool)
	}
	for _, o := range round {
		switch silent := o.Error != ""; {
		case silent && !n.silent[o.Node]:
			n.notify(workload.NodeDown, o.Node)
		case !silent && n.silent[o.Node]:
			n.notify(workload.NodeUp, o.Node)
		}
		n.silent[o.Node] = o.Error != ""
	}
}
