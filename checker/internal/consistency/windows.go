package consistency

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"time"

	"coup/checker/excuses"
	"coup/checker/guarantee"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
)

// A Window is a period in which a failover or a power loss happened. Only the descriptive fields of its Loss are set.
type Window struct {
	record.Loss
	Bound time.Duration // the longest period of writes that it may lose; 0 if there is no bound
	// MaxAge is how long before it a lost write can have taken effect; 0 if there is no limit. A failover has none,
	// because the former leader may have stopped serving long before.
	MaxAge time.Duration
	// Synced is when all nodes last lost power before it. Whatever survived that was on a disk, so it cannot lose a write
	// that had taken effect by then. It is 0 if there is no such limit.
	Synced time.Duration
}

const noticeTime = excuses.NoticeTime

// Windows returns the periods of a run in which a guarantee allows writes to be lost. failover is the time that the
// system declares for one, or 0.
func Windows(e record.Evidence, g guarantee.Guarantee, failover time.Duration) (all []Window) {
	faults, roles := attempted(e), HasRoles(e.Observations)
	if g.FailoverLoss.Allowed && len(e.Endpoints) > 0 {
		all = endpointFailovers(e, faults, max(excuses.DemotionTime, 2*failover))
	} else if g.FailoverLoss.Allowed && roles {
		all = failovers(e.Observations, faults, max(excuses.DemotionTime, 2*failover))
	}
	if g.FailoverLoss.Allowed && e.Timeline.End == 0 && len(e.Ops) > 0 { // its status may not be recorded yet
		last := hist.LastEvent(e.Ops)
		span := record.Span{From: max(0, last-noticeTime), To: last}
		all = append(all, Window{Loss: record.Loss{Span: span, Failover: true, Assumed: true}})
	}
	for _, f := range faults {
		for _, span := range crashLoops(f, e.Observations) {
			if g.UnsyncedLoss.Allowed {
				all = append(all, Window{Loss: record.Loss{Span: span, PowerLoss: true}})
			}
		}
		if g.FailoverLoss.Allowed && !roles && mayDepose(f) && !hitsOnlyNode(f, e) {
			span := record.Span{From: f.Begun, To: plus(f.Cleared, noticeTime)}
			all = append(all, Window{Loss: record.Loss{Span: span, Failover: true, Assumed: true}})
		}
		if g.UnsyncedLoss.Allowed && cutsPower(f) {
			for _, span := range powerLosses(f, e) {
				all = append(all, Window{Loss: record.Loss{Span: span, PowerLoss: true}})
			}
		}
	}
	all = merge(all, g)
	held := SyncDelays(e)
	for i := range all {
		w := &all[i]
		for _, f := range record.ActiveDuring(faults, record.Span{From: w.From - 1, To: plus(w.To, 1)}) {
			w.Faults = slices.Compact(append(w.Faults, f.ID))
		}
		if !w.Failover {
			w.Synced = lastTotalLoss(faults, e.Observations, w.From)
		}
		if w.Bound > 0 && w.PowerLoss {
			if !w.Failover {
				w.MaxAge = w.From - reachBack(delays(faults, e.Stalls, disturbsNode), w.From, w.Bound)
			}
			w.Bound = withDelays(held, w.Span, w.Bound)
		}
	}
	return all
}

func attempted(e record.Evidence) []record.Fault {
	return slices.DeleteFunc(record.ByAction(e.Faults), func(f record.Fault) bool { return f.Attempt == record.Skipped })
}

// SyncDelays returns the periods that do not count toward the bound of a power loss, ordered as by delays.
func SyncDelays(e record.Evidence) []record.Span {
	faults, held := attempted(e), slices.Clone(e.Stalls)
	for _, f := range faults {
		if f.Effect.Files == faultspec.FilesUnsynced { // it may block the disk first, or cut the power repeatedly
			held = append(held, record.Span{From: f.Begun, To: lastPowerLoss(f)})
		}
		for _, span := range crashLoops(f, e.Observations) {
			if !slices.Contains(held, span) { // each of its power losses may take as much as the bound
				held = append(held, span)
			}
		}
	}
	return delays(faults, held, delaysSyncs)
}

// Given returns the windows for periods that the caller knows of. Each counts as every cause that g allows. The stalls
// extend the bound of a power loss.
func Given(spans, stalls []record.Span, g guarantee.Guarantee) (all []Window) {
	for _, span := range spans {
		all = append(all, Window{Loss: record.Loss{Span: span, Failover: g.FailoverLoss.Allowed,
			PowerLoss: g.UnsyncedLoss.Allowed}})
	}
	all, stalls = merge(all, g), delays(nil, stalls, nil)
	for i, w := range all {
		if w.Bound > 0 && w.PowerLoss {
			all[i].Bound = withDelays(stalls, w.Span, w.Bound)
		}
	}
	return all
}

// plus adds a duration to a time that may be Never.
func plus(at, d time.Duration) time.Duration { return min(at, record.Never-d) + d }

// merge sorts the windows, joins those that overlap, and gives each the laxest bound of its causes.
func merge(all []Window, g guarantee.Guarantee) (merged []Window) {
	slices.SortStableFunc(all, func(a, b Window) int { return cmp.Compare(a.From, b.From) })
	for _, w := range all {
		if len(merged) == 0 || merged[len(merged)-1].To < w.From {
			merged = append(merged, w)
			continue
		}
		last := &merged[len(merged)-1]
		last.To, last.Assumed = max(last.To, w.To), last.Assumed || w.Assumed
		last.Failover, last.PowerLoss = last.Failover || w.Failover, last.PowerLoss || w.PowerLoss
		last.OldLeader, last.NewLeader = cmp.Or(last.OldLeader, w.OldLeader), cmp.Or(w.NewLeader, last.NewLeader)
	}
	for i := range merged {
		w, failover, power := &merged[i], g.FailoverLoss.Bound, g.UnsyncedLoss.Bound
		switch {
		case !w.PowerLoss:
			w.Bound = failover
		case !w.Failover:
			w.Bound = power
		case failover > 0 && power > 0:
			w.Bound = max(failover, power)
		}
	}
	return merged
}

// mayDepose reports whether a fault can make a cluster replace its leader.
func mayDepose(f record.Fault) bool {
	return f.Effect.Process != faultspec.ProcessUntouched || f.Effect.Network == faultspec.NetworkPartitioned
}

// hitsOnlyNode reports whether a built-in fault hit a system of one node, which has none that could take over.
func hitsOnlyNode(f record.Fault, e record.Evidence) bool {
	return len(e.Endpoints) == 0 && !f.Custom && len(f.Targets) == 1 && len(e.Observations) > 0 &&
		!slices.ContainsFunc(e.Observations, func(o record.Observation) bool { return o.Node != f.Targets[0] })
}

// cutsPower reports whether a fault discards unsynced data. A disk fault does if it ends with the kill of its node.
func cutsPower(f record.Fault) bool {
	files := f.Effect.Files
	return files == faultspec.FilesUnsynced || f.Lost != "" && files != faultspec.FilesIntact && files != ""
}

// lastTotalLoss returns the beginning of the last fault before a time that was seen to discard the unsynced data of
// every node at once, or 0.
func lastTotalLoss(faults []record.Fault, observations []record.Observation, before time.Duration) time.Duration {
	keptCache := func(hit record.CrashHit) bool { return hit.ProcessOnly }
	for _, f := range slices.Backward(faults) {
		spared := func(o record.Observation) bool { return !slices.Contains(f.Killed, o.Node) }
		if f.From < before && f.Effect.Files == faultspec.FilesUnsynced && f.Lost != "" && len(observations) > 0 &&
			!slices.ContainsFunc(observations, spared) && !slices.ContainsFunc(f.CrashHits, keptCache) {
			return f.Begun
		}
	}
	return 0
}

// powerLosses returns the periods in which a fault that discards unsynced data may have done so on a leader.
func powerLosses(f record.Fault, e record.Evidence) (all []record.Span) {
	if e.Timeline.End == 0 && f.Cleared == record.Never { // the crashes of its recovery are not recorded yet
		return []record.Span{{From: f.Begun, To: record.Never}}
	}
	untilKilled := f
	if len(f.Restarted) > 0 { // its target may have been elected before a later kill
		untilKilled.From = f.To
	}
	if !sparesLeader(untilKilled, e.Observations) {
		all = []record.Span{{From: f.Begun, To: f.Cleared}}
		if keepsDead(f) {
			all[0] = record.Span{From: servedUntil(f, e.Ops), To: f.From}
		}
	} else if elected, unprotected := electionBeforeNextChange(f.From, e); unprotected {
		all = []record.Span{{From: f.Begun, To: elected}}
	}
	return all
}

// electionBeforeNextChange returns when a new leader was first seen after a follower's power loss, unless the old one
// had acknowledged a further change by then. Such a change puts the earlier ones on a quorum again. Without it, the
// follower may help to elect a node that lacks them.
func electionBeforeNextChange(lost time.Duration, e record.Evidence) (seen time.Duration, found bool) {
	changed := record.Never
	for _, op := range e.Ops[sort.Search(len(e.Ops), func(i int) bool { return e.Ops[i].Invoke >= lost }):] {
		if op.Invoke >= changed {
			break
		} else if op.Outcome == history.OK && op.F.Changes() {
			changed = min(changed, op.Return)
		}
	}
	previous := map[string]record.Observation{}
	for _, o := range e.Observations {
		if o.Error != "" {
			continue
		}
		if was, known := previous[o.Node]; known && o.Time > lost && o.Role == "leader" && was.Role != "leader" {
			// A node that was silent for long has not led all that time.
			return o.Time, changed > max(was.Asked, o.Time-noticeTime)
		}
		previous[o.Node] = o
	}
	return 0, false
}

// keepsDead reports whether the targets of a fault stayed dead until it was healed.
func keepsDead(f record.Fault) bool { return len(f.Killed) > 0 && len(f.Killed) == len(f.Targets) }

// lastPowerLoss returns the time by which a fault had cut the power for the last time, apart from its recovery.
func lastPowerLoss(f record.Fault) time.Duration {
	if keepsDead(f) || f.Custom || f.To == record.Never {
		return f.From
	}
	return f.To
}

// servedUntil returns a time at which the target of a fault had not lost power yet. A disk fault and a crash point wait
// for the node to make a call, and it serves meanwhile. Only responses before its first error count, because it may
// then have recovered by itself.
func servedUntil(f record.Fault, ops []history.Op) time.Duration {
	until := f.Begun
	if len(f.Targets) != 1 || f.Effect.Files == faultspec.FilesUnsynced && len(f.CrashHits) == 0 {
		return until
	}
	for _, op := range ops[sort.Search(len(ops), func(i int) bool { return ops[i].Invoke >= f.Begun }):] {
		own := op.Node == f.Targets[0]
		if op.Invoke >= f.From || own && op.Outcome != history.OK && !hist.IsMismatch(op) {
			break
		} else if own {
			until = op.Invoke
		}
	}
	return until
}

// crashLoops returns the periods in which a fault at crash points may have cut a leader's power again and again: to
// reach a point, and during the recovery. A node can serve between two such crashes.
func crashLoops(f record.Fault, observations []record.Observation) (all []record.Span) {
	triggers := record.Fault{Targets: f.TriggerKills, Begun: f.Begun, From: f.From}
	if len(triggers.Targets) > 0 && !sparesLeader(triggers, observations) {
		all = append(all, record.Span{From: f.Begun, To: f.From})
	}
	recovery, others := record.Fault{Begun: f.To, From: f.Cleared}, false
	for _, hit := range f.CrashHits {
		if hit.At >= f.To {
			recovery.Targets, others = append(recovery.Targets, hit.Node), others || hit.Others
		}
	}
	if others || len(recovery.Targets) > 0 && !sparesLeader(recovery, observations) {
		all = append(all, record.Span{From: f.To, To: f.Cleared})
	}
	return all
}

// sparesLeader reports whether a fault hit only nodes that were known not to lead, while another one did.
func sparesLeader(f record.Fault, observations []record.Observation) bool {
	leads := map[string]bool{} // at any time from its last response before the fault until the fault was active
	for _, o := range observations {
		if o.Error == "" && o.Time <= f.From {
			leads[o.Node] = o.Role == "leader" || o.Role == "" || o.Time >= f.Begun && leads[o.Node]
		}
	}
	spared := false
	for node, leader := range leads {
		spared = spared || leader && !slices.Contains(f.Targets, node)
	}
	return spared && len(f.Targets) > 0 && !slices.ContainsFunc(f.Targets, func(node string) bool {
		leader, known := leads[node]
		return leader || !known
	})
}

// delaysSyncs reports whether a fault keeps a node from syncing the writes that it goes on to acknowledge.
func delaysSyncs(e record.Effect) bool {
	return e.Files == faultspec.FilesDelayed || e.Files == faultspec.FilesRefused ||
		e.Files == faultspec.FilesFailedCall || e.Process == faultspec.ProcessPaused
}

// disturbsNode reports whether a fault may keep a node from syncing what it has acknowledged before.
func disturbsNode(e record.Effect) bool {
	return e.Process != faultspec.ProcessUntouched || e.Files != faultspec.FilesIntact && e.Files != ""
}

// delays returns the stalls and the periods of the selected faults, ordered from the latest end to the earliest.
func delays(faults []record.Fault, stalls []record.Span, selects func(record.Effect) bool) []record.Span {
	all := slices.Clone(stalls)
	for _, f := range faults {
		if selects(f.Effect) {
			all = append(all, record.Span{From: f.Begun, To: f.Cleared})
		}
	}
	slices.SortFunc(all, func(a, b record.Span) int { return cmp.Compare(b.To, a.To) })
	return all
}

// reachBack returns the time that lies a duration before another, if time stands still during the delays.
func reachBack(delays []record.Span, at, by time.Duration) time.Duration {
	for _, d := range delays {
		if running := max(0, at-d.To); d.From < at && running < by {
			at, by = d.From, by-running
		}
	}
	return at - by
}

// withDelays adds to the bound of a window the delays within it, and those within the bound before it.
func withDelays(delays []record.Span, window record.Span, bound time.Duration) time.Duration {
	bound = window.From - reachBack(delays, window.From, bound)
	for _, d := range delays {
		bound += min(max(0, min(d.To, window.To)-max(d.From, window.From)), record.Never/2-bound)
	}
	return bound
}

// HasRoles reports whether any node reports its role.
func HasRoles(observations []record.Observation) bool {
	return slices.ContainsFunc(observations, func(o record.Observation) bool { return o.Role != "" })
}

// Sharded reports whether shards have leaders of their own.
func Sharded(observations []record.Observation) bool {
	return slices.ContainsFunc(observations, func(o record.Observation) bool { return len(o.Of) > 0 })
}

// failovers returns a window for each time that a server took over from another leader. A higher term does not show
// that, because it also follows a restart.
func failovers(observations []record.Observation, faults []record.Fault, stepDown time.Duration) (all []Window) {
	shards := []string{""}
	if Sharded(observations) {
		shards = nil
		for _, o := range observations {
			shards = append(shards, o.Of...)
		}
		slices.Sort(shards)
	}
	for _, shard := range slices.Compact(shards) {
		leads := func(o record.Observation) bool {
			return o.Error == "" && o.Role == "leader" && (shard == "" || slices.Contains(o.Of, shard))
		}
		var leader record.Observation // of the node that took over last
		last, led := map[string]record.Observation{}, map[string]bool{}
		reigns := reigns{}
		for i, o := range observations {
			before := last[o.Node]
			if last[o.Node] = o; o.Error == "" {
				led[o.Node] = leads(o)
			}
			switch resumes := reigns.saw(o, leads(o), faults); {
			case leads(o) && leads(before) && o.Term <= before.Term && !record.OtherServer(o, before):
			case resumes:
				leader = o
			case leads(o):
				if leader.Node != "" && (leader.Node != o.Node || record.OtherServer(o, leader)) {
					span := record.Span{From: promotion(o, before, leader.Node, faults),
						To: uncontested(observations[i:], last, led, leads, faults, stepDown)}
					if leader.Node == o.Node { // behind one address, the former leader may still finish its requests
						span.To = max(span.To, o.Time+noticeTime)
					}
					all = append(all, Window{Loss: record.Loss{Span: span, Failover: true, OldLeader: leader.Node,
						NewLeader: o.Node}})
				}
				leader = o
			case o.Node == leader.Node: // if it had a rival, that one has won
				for _, other := range last {
					if leads(other) && (leader.Node == o.Node || other.Node < leader.Node) {
						leader = other
					}
				}
			}
		}
	}
	return all
}

// A reign is a period in which a node has not reported any other role than that of the leader.
type reign struct {
	since  time.Duration
	term   uint64
	silent bool
	missed time.Duration // if it is silent: since when
}

// reigns holds the current reigns by node.
type reigns map[string]reign

// saw records an observation. It reports whether that merely ends the silence of a leader that was known to have a
// rival, and still has. A missed status request must not turn a lasting split brain into another failover.
func (all reigns) saw(o record.Observation, leads bool, faults []record.Fault) (resumes bool) {
	own, reigning := all[o.Node]
	switch {
	case o.Error != "":
		if reigning && !own.silent {
			own.silent, own.missed = true, o.Asked
			all[o.Node] = own
		}
		return false
	case !leads:
		delete(all, o.Node)
		return false
	}
	halted := own.silent && slices.ContainsFunc(faults, func(f record.Fault) bool {
		return slices.Contains(f.Halted, o.Node) && f.Begun <= o.Time && f.Cleared >= own.missed
	})
	for node, rival := range all {
		resumes = resumes || node != o.Node && !rival.silent && rival.since+noticeTime < own.missed
	}
	if resumes = resumes && own.silent && !halted && o.Term <= own.term; !reigning || own.silent && !resumes {
		own.since = o.Time
	}
	all[o.Node] = reign{since: own.since, term: o.Term}
	return resumes
}

// promotion returns the earliest time at which a node can have become the leader, if o is the first sign of that and
// before is the node's previous observation.
func promotion(o, before record.Observation, predecessor string, faults []record.Fault) time.Duration {
	from := o.Asked - noticeTime
	if before.Error != "" { // it may have taken over while it was silent, unless it did not run
		from = before.Asked - noticeTime
	}
	for _, f := range faults {
		switch {
		case slices.Contains(f.Halted, o.Node) && f.To <= o.Asked:
			from = max(from, min(f.To, o.Asked-noticeTime))
		case slices.Contains(f.Halted, predecessor) && f.Begun <= o.Asked && before.Error == "":
			from = max(from, f.Begun) // it was still seen to follow when its predecessor stopped
		}
	}
	return max(0, from)
}

// uncontested returns when no two nodes could serve as the leader anymore. observations begins with the first sign of a
// new leader. last has each node's latest observation at that time, and led whether it led when it last responded.
func uncontested(observations []record.Observation, last map[string]record.Observation, led map[string]bool,
	leads func(record.Observation) bool, faults []record.Fault, stepDown time.Duration) time.Duration {
	promoted := observations[0]
	healed, hidden := promoted.Time, false
	for _, f := range record.ActiveDuring(faults, record.Span{From: promoted.Asked - noticeTime, To: promoted.Time}) {
		healed = max(healed, f.Cleared)
		hidden = hidden || f.Effect.Process == faultspec.ProcessPaused || f.Effect.Network != faultspec.NetworkIntact &&
			f.Effect.Network != ""
	}
	killed := func(node string, at time.Duration) bool {
		return slices.ContainsFunc(faults, func(f record.Fault) bool {
			return slices.Contains(f.Killed, node) && f.Begun <= at && at <= f.To
		})
	}
	rivals := map[string]string{} // by node: its server, since two endpoints may lead to the same one
	for node, o := range last {
		// A leader that a fault has silenced may be serving, or do so when it resumes.
		if led[node] && (o.Error == "" || hidden && !killed(node, promoted.Time)) {
			rivals[node] = cmp.Or(o.Server, node)
		}
	}
	end := plus(healed, stepDown)
	for _, o := range observations {
		if o.Time >= end {
			break
		}
		if leads(o) {
			rivals[o.Node] = cmp.Or(o.Server, o.Node)
		} else if o.Error == "" || killed(o.Node, o.Time) { // a node that is merely slow to respond may still lead
			delete(rivals, o.Node)
		}
		if len(slices.Compact(slices.Sorted(maps.Values(rivals)))) < 2 {
			return o.Time
		}
	}
	return end
}
