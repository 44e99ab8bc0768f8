package excuses

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
	"coup/internal/format"
)

// The duties to make progress, besides Serve.
const (
	RespondInTime Duty = "respond within the failover time"
	Notify        Duty = "notify watchers"
	Expire        Duty = "expire leases"
	// KeepServing is the duty of a node that has served beside another one to do so until the end.
	KeepServing Duty = "remain a primary"
)

const (
	// DemotionTime is how long after a recovery a former primary may take to learn that it was replaced.
	DemotionTime = 30 * time.Second
	// ShutdownTime is how long before coup sees a planned exit the leader may have stopped serving.
	ShutdownTime = time.Second
	// returnTime is how long a node may be gone after a planned exit, in addition to Limits.Start.
	returnTime = 15 * time.Second
	// maxCatchUp bounds the time that a replica gets to catch up without declaring it.
	maxCatchUp = 2 * time.Minute
)

// The rules that other rules or checkers refer to.
const (
	ruleStarting = "starting"
	rulePlanned  = "planned-downtime"
	ruleStall    = "stall"
)

// serviceRules returns the rules that excuse a node or the cluster from making progress.
func serviceRules() []Rule {
	all := []Duty{Serve, RespondInTime, Notify, Expire, FailOver}
	return []Rule{{
		ID: "background-faults", Duties: []Duty{Serve, Notify, Expire, Accept, AvoidInternalErrors},
		Grants: backgroundFaults,
		When:   "The simulator causes faults throughout the workload.",
		Until:  "They have stopped, and the cluster has settled.",
	}, {
		ID: "outside-faults", Duties: []Duty{Serve, Notify, Expire, Accept},
		Grants: outsideFaults,
		When:   "coup only [watches endpoints](../guides/endpoints.md#watch-only), and no `failover` time is declared.",
		Until:  "The workload ends.",
	}, {
		ID: "warm-up", Duties: []Duty{Serve, AvoidInternalErrors}, Grants: warmUp,
		When:  "The workload begins.",
		Until: "The first operation succeeds, or the `ready` time has passed.",
	}, {
		ID: "no-quorum", Duties: []Duty{Serve}, Grants: lostQuorums,
		When:  "The active faults and the nodes that are starting may leave no quorum.",
		Until: "A quorum is healthy again.",
	}, {
		ID: "quorum-test", Duties: []Duty{Serve}, Grants: perFault(quorumTest),
		When:  "coup isolates nodes to prove a membership change.",
		Until: "The isolation ends, or, if the proof failed, the change is undone.",
	}, {
		ID: "blocking-maintenance", Duties: []Duty{Serve, Notify}, Grants: blockingMaintenance,
		When: "A node runs a maintenance operation that is declared with `blocks`. This covers the whole cluster, unless " +
			"the node stays a follower in one term, and the other nodes have a healthy quorum.",
		Until: "The operation returns, or its `timeout` has passed.",
	}, {
		ID: "quorum-returning", Duties: []Duty{Serve},
		When:  "A fault that may have left no quorum is healed.",
		Until: "The cluster has [restarted](#recovery).",
		Grants: perFault(func(t *Timeline, f record.Fault) record.Span {
			return record.Span{From: f.Cleared, To: t.recoveryFrom(f).restarted}
		}),
	}, {
		ID: "active-fault", Duties: []Duty{RespondInTime, Notify, Expire, Accept, AvoidInternalErrors},
		When:   "A fault other than maintenance under load is injected.",
		Until:  "It is healed. If it takes out only one node, [each key must fail over](requests.md#during-a-fault).",
		Grants: perFault(whileActive(false)),
	}, {
		ID: "maintenance-under-load", Duties: []Duty{RespondInTime, Expire}, Grants: perFault(whileActive(true)),
		When:  "coup begins to run a maintenance operation repeatedly, without another fault.",
		Until: "It stops.",
	}, {
		ID: ruleStarting, Duties: all, Grants: startingNodes,
		When:  "A fault is healed that killed the node, or during which it exited.",
		Until: "The node has [started](#recovery).",
	}, {
		ID: "planned-shutdown", Duties: []Duty{Accept}, Grants: plannedShutdowns,
		When:  "The node shuts down as planned, for up to " + format.Short(ShutdownTime) + ".",
		Until: "coup sees it exit.",
	}, {
		ID: rulePlanned, Duties: append(all, Accept, AvoidInternalErrors), Grants: plannedDowntimes,
		When: "The node exits as planned, at its `--max-leadership`.",
		Until: "It responds again, or " + format.Short(returnTime) + " and the `ready` time have passed since the " +
			"faults of that moment were healed.",
	}, {
		ID: "reconnecting", Duties: []Duty{Notify},
		When:  "A fault that cut or degraded links is healed.",
		Until: "The nodes have [reconnected](#recovery).",
		Grants: perFault(func(t *Timeline, f record.Fault) record.Span {
			return record.Span{From: f.Cleared, To: t.recoveryFrom(f).reconnected}
		}),
	}, {
		ID: "recovering", Duties: []Duty{RespondInTime},
		When:  "Any fault is healed.",
		Until: "The cluster has [recovered](#recovery).",
		Grants: perFault(func(t *Timeline, f record.Fault) record.Span {
			return record.Span{From: f.Cleared, To: t.RecoveredAt(f)}
		}),
	}, {
		ID: "fault-target", Duties: []Duty{Serve}, Grants: faultTargets,
		When:  "A fault targets the node, or may cut it off from the quorum.",
		Until: "The cluster has [recovered](#recovery).",
	}, {
		ID: "catching-up", Duties: []Duty{Serve}, Grants: catchUps,
		When: "Such a fault is healed.",
		Until: "The node serves, or its `ready` time has passed. If it had not yet served when the first fault began, it " +
			"gets twice the time that it needed at first, up to " + format.Short(maxCatchUp) + ".",
	}, {
		ID: "skewed-lease", Duties: []Duty{Expire}, Grants: perFault(skewedLeases),
		When:  "A fault skews a clock, by which a lease may be measured.",
		Until: "After healing, as much time has passed as the clock may have been off.",
	}, {
		ID: "two-primaries", Duties: []Duty{KeepServing}, Grants: perFault(failover),
		When: "A fault may cause a failover. Two nodes that each served alone at some time may serve side by side, and " +
			"one may then stop.",
		Until: format.Short(DemotionTime) + " after the cluster has [recovered](#recovery).",
	}, {
		ID: ruleStall, Duties: all, // see Stall
		When:  "coup itself gets no CPU time. That time is subtracted from a delay.",
		Until: "coup runs again. If stalls took a fifth of the run, such a delay makes it inconclusive.",
	}}
}

// Stall returns the excuse for a delay that is within its limit once the stalls in it are subtracted. A busy machine
// has thousands of stalls, so they are not granted one by one.
func Stall(delay record.Span) record.Excuse { return record.Excuse{Rule: ruleStall, Span: delay} }

// attempted returns the faults that may have had an effect.
func (t *Timeline) attempted() []record.Fault {
	return record.ActiveDuring(t.Faults, record.Span{To: record.Never})
}

// perFault returns grants that excuse the whole cluster for one span per fault, unless that span is empty.
func perFault(span func(*Timeline, record.Fault) record.Span) func(*Timeline) []record.Excuse {
	return func(t *Timeline) (all []record.Excuse) {
		for _, f := range t.attempted() {
			if s := span(t, f); s.To > s.From {
				all = append(all, because(f, "", s.From, s.To))
			}
		}
		return all
	}
}

func backgroundFaults(t *Timeline) []record.Excuse {
	if !t.Limits.Background {
		return nil
	}
	return []record.Excuse{{Span: record.Span{To: cmp.Or(t.Timeline.Again, t.Timeline.Final, record.Never)}}}
}

func outsideFaults(t *Timeline) []record.Excuse {
	if !t.Watched() || t.Limits.Failover > 0 {
		return nil
	}
	return []record.Excuse{{Span: record.LoadPhase(t.Evidence)}}
}

func warmUp(t *Timeline) []record.Excuse {
	if t.Limits.Start == 0 {
		return nil
	}
	span := record.Span{From: t.Timeline.Load, To: t.Timeline.Load + t.Limits.Start}
	for _, at := range t.firstSuccesses() {
		span.To = min(span.To, at)
	}
	return []record.Excuse{{Span: span}}
}

// firstSuccesses returns when each node first completed a request that was sent to it.
func (t *Timeline) firstSuccesses() map[string]time.Duration {
	first := map[string]time.Duration{}
	for i := range t.Ops {
		if op := &t.Ops[i]; op.Outcome == history.OK && op.Return < cmp.Or(first[op.Asked], record.Never) {
			first[op.Asked] = op.Return
		}
	}
	return first
}

func quorumTest(_ *Timeline, f record.Fault) record.Span {
	test := f.Isolation
	if test.Length() > 0 && f.Attempt != record.Installed {
		test.To = max(test.To, f.Cleared) // the real voters are unknown
	}
	return test
}

func plannedShutdowns(t *Timeline) (all []record.Excuse) {
	for _, down := range plannedDowntimes(t) {
		all = append(all, record.Excuse{Node: down.Node, Span: record.Span{From: down.From - ShutdownTime, To: down.From}})
	}
	return all
}

func plannedDowntimes(t *Timeline) (all []record.Excuse) {
	for _, exit := range t.Incidents {
		if exit.Kind != record.IncidentExit || exit.Exit == nil || !exit.Exit.Planned {
			continue
		}
		down := record.Span{From: exit.At, To: exit.At}
		// A fault may keep coup from restarting the node.
		for _, f := range record.ActiveDuring(t.Faults, record.Span{From: exit.At, To: exit.At + ResumeTime}) {
			down.To = max(down.To, f.Cleared)
		}
		if down.To != record.Never {
			down.To += returnTime + t.Limits.Start
		}
		for _, o := range t.Observations {
			if o.Node == exit.Node && o.Error == "" && o.Asked > exit.At {
				down.To = min(down.To, o.Time)
			}
		}
		all = append(all, record.Excuse{Node: exit.Node, Span: down})
	}
	return all
}

// Spoiled reports whether a machine stall or a node's planned downtime may be the only reason that an injection was
// not proven. Such an attempt tests nothing, but its type still counts as tested if another injection was proven.
func (t *Timeline) Spoiled(f record.Fault) bool {
	if f.HungShutdown {
		return false
	}
	overlaps := func(down record.Excuse) bool { return down.Span.From <= f.From && f.Begun < down.Span.To }
	return record.SpoiledByStall(t.Evidence, f) ||
		f.Attempt == record.Indeterminate && f.StepError == "" && slices.ContainsFunc(plannedDowntimes(t), overlaps)
}

// affected returns the nodes that a fault may keep from serving.
func (t *Timeline) affected(f record.Fault) []string {
	nodes := slices.Concat(f.Targets, f.Down)
	if f.Unclear {
		nodes = append(nodes, t.Limits.Members...)
	}
	serving := Serving(t.Limits.Members, []record.Fault{f})
	for _, l := range f.Cut {
		nodes = append(nodes, slices.DeleteFunc([]string{l.From, l.To},
			func(node string) bool { return slices.Contains(serving, node) })...)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func faultTargets(t *Timeline) (all []record.Excuse) {
	for _, f := range t.attempted() {
		for _, node := range t.affected(f) {
			all = append(all, because(f, node, f.Begun, t.RecoveredAt(f)))
		}
	}
	return all
}

func catchUps(t *Timeline) (all []record.Excuse) {
	faults, first := t.attempted(), t.firstSuccesses()
	for _, f := range faults {
		for _, node := range t.affected(f) {
			if f.Cleared != record.Never && t.Limits.Start > 0 {
				all = append(all, because(f, node, f.Cleared, t.servedWithin(node, f.Cleared, t.Limits.Start)))
			}
			if f.Cleared != record.Never && first[node] > faults[0].Begun {
				all = append(all, because(f, node, f.Cleared, f.Cleared+min(2*(first[node]-t.Timeline.Formed), maxCatchUp)))
			}
		}
	}
	return all
}

// servedWithin returns when a node first completed a request after a given time, or else the end of a limit.
func (t *Timeline) servedWithin(node string, since, limit time.Duration) time.Duration {
	first := sort.Search(len(t.Ops), func(i int) bool { return t.Ops[i].Invoke >= since })
	for i := first; i < len(t.Ops) && t.Ops[i].Invoke < since+limit; i++ {
		if op := &t.Ops[i]; op.Asked == node && op.Outcome == history.OK {
			return op.Return
		}
	}
	return since + limit
}

func failover(t *Timeline, f record.Fault) record.Span {
	switch {
	case f.Effect.Network == faultspec.NetworkConnections && f.Effect.Process == faultspec.ProcessUntouched:
		return record.Span{}
	case f.Cleared == record.Never:
		return record.Span{From: f.Begun, To: record.Never}
	}
	return record.Span{From: f.Begun, To: t.RecoveredAt(f) + DemotionTime}
}

func skewedLeases(t *Timeline, f record.Fault) record.Span {
	if len(f.Clocks) == 0 || f.Cleared == record.Never {
		return record.Span{}
	}
	var off time.Duration // healing need not undo a drift, so those of earlier faults add up
	for _, earlier := range t.attempted() {
		for _, c := range earlier.Clocks {
			if earlier.Cleared <= f.Cleared {
				off += 2*c.Jump + time.Duration(math.Abs(c.Rate-1)*float64(earlier.Cleared-earlier.Begun))
			}
		}
	}
	return record.Span{From: f.Begun, To: f.Cleared + off}
}
