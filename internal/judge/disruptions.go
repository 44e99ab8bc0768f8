package judge

import (
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/faultspec"
	"coup/internal/judge/actions"
	"coup/internal/judge/diagnosis"
)

// countDisruptions returns what the cluster of a checked run went through. all holds the run's actions.
func countDisruptions(e record.Evidence, all []actions.Action, r checker.Report) *record.Disruptions {
	d := new(record.Disruptions)
	timed := failovers{Evidence: e, elections: diagnosis.Record{Observations: e.Observations}.Elections()}
	for _, a := range all {
		if !a.Proven || a.Request {
			continue
		}
		led := func(node string) bool { return lastSeenLeading(e.Observations, node, a.Begun, a.From) }
		if len(a.Killed) > 0 {
			d.Kills++
		}
		if slices.ContainsFunc(a.Killed, led) {
			d.LeaderKills++
		}
		if a.Severs && len(a.Links) > 0 {
			d.Partitions++
		}
		timed.actions = append(timed.actions, a)
	}
	// A partition in stages, or one beside a pause, is not proven to sever its links throughout.
	for _, f := range e.Faults {
		if f.Attempt == record.Installed && f.Effect.Network == faultspec.NetworkPartitioned && len(f.Cut) > 0 &&
			!f.Severs && f.Actions == nil && f.Parts == nil && !hasOwnPartitions(f) {
			d.Partitions++
		}
	}
	for _, i := range e.Incidents {
		if i.Exit != nil && i.Exit.Planned {
			d.LeaderExits++
		}
	}
	for _, f := range r.Failovers { // endpoints have no leader that coup could hit
		if f.To != "" && !f.Unfinished {
			d.AddFailover(f.Outage)
		}
	}
	if len(r.Failovers) == 0 {
		for _, length := range timed.lengths(r.Impact) {
			d.AddFailover(length)
		}
		for _, i := range r.Impact {
			if i.Fault == stats.LeaderExit {
				d.AddFailover(i.Recovery)
			}
		}
	}
	for _, o := range timed.elections {
		if o.Time > e.Timeline.Load {
			d.Elections++
		}
	}
	for _, stall := range e.Stalls {
		d.Stalled += stall.Length()
		d.LongestStall = max(d.LongestStall, stall.Length())
	}
	return d
}

// lastSeenLeading reports whether the last status of a node until a time said that it was the leader. Failed status
// requests count only before begun, because later ones are the effect of the action that began then.
func lastSeenLeading(observations []record.Observation, node string, begun, until time.Duration) bool {
	for i := len(observations) - 1; i >= 0; i-- {
		if o := &observations[i]; o.Node == node && o.Time <= until && (o.Error == "" || o.Time < begun) {
			return o.Error == "" && o.Role == "leader"
		}
	}
	return false
}

// hasOwnPartitions reports whether the journal or the membership history of a fault has its partitions.
func hasOwnPartitions(f record.Fault) bool {
	return slices.ContainsFunc(f.Journal, func(a record.Fault) bool { return a.Severs }) ||
		f.Membership != nil && len(f.Membership.Failures) > 0
}
