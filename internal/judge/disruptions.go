package judge

import (
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/faultspec"
	"coup/internal/judge/actions"
)

// countDisruptions returns what the cluster of a checked run went through. all holds the run's actions.
func countDisruptions(e record.Evidence, all []actions.Action, r checker.Report) *record.Disruptions {
	d := new(record.Disruptions)
	tookLeader := map[time.Duration]bool{} // by the beginning of the fault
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
		if node, ok := onlyVictim(a); ok && hasOtherNode(e.Observations, node) {
			tookLeader[a.Begun] = lastSeenLeading(e.Observations, node, a.Begun, a.Begun)
		}
	}
	// A partition in stages, or one beside a pause, is not proven to sever its links throughout.
	for _, f := range e.Faults {
		if f.Attempt == record.Installed && f.Effect.Network == faultspec.NetworkPartitioned && len(f.Cut) > 0 &&
			!f.Severs && f.Actions == nil && f.Membership == nil {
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
	for _, i := range r.Impact {
		if len(r.Failovers) == 0 && (i.Fault == stats.LeaderExit || tookLeader[i.At]) {
			d.AddFailover(i.Recovery)
		}
	}
	return d
}

// onlyVictim returns the one node that a fault killed, paused or isolated. ok is false for a part of a larger fault,
// whose other parts also keep clients waiting.
func onlyVictim(a actions.Action) (node string, ok bool) {
	halted := slices.Concat(a.Killed, a.Paused)
	switch {
	case a.Within != "":
	case len(halted) == 1:
		return halted[0], true
	case len(halted) == 0 && len(a.Nodes) == 1:
		return a.Nodes[0], a.Severs && a.Isolates(a.Nodes[0])
	}
	return "", false
}

func hasOtherNode(observations []record.Observation, node string) bool {
	return slices.ContainsFunc(observations, func(o record.Observation) bool { return o.Node != node })
}

// lastSeenLeading reports whether the last status of a node until a time said that it was the leader. Failed status
// requests count only before begun, because later ones are the effect of the action that began then.
func lastSeenLeading(observations []record.Observation, node string, begun, until time.Duration) (leads bool) {
	for i := range observations {
		if o := &observations[i]; o.Node == node && o.Time <= until && (o.Error == "" || o.Time < begun) {
			leads = o.Error == "" && o.Role == "leader"
		}
	}
	return leads
}
