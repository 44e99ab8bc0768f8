package exits

import (
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/cluster"
)

// A Reaction tells a run in progress what to do about an exit. The verdict does not depend on it.
type Reaction struct {
	Reason record.Reason // the judgment so far; empty if there is nothing to report
	Excuse string        // the ID of the rule that excuses it; empty if none does
	// Restart means that neither a fault nor a supervisor will restart the node. A restart is the only way to learn
	// whether it can recover from its own data.
	Restart bool
	EndsRun bool
	Looping bool // the node has failed to start more than MaxStarts times
}

// React judges the last incident of a record, which must be an exit.
func (r Rules) React(evidence record.Evidence) Reaction {
	last := evidence.Incidents[len(evidence.Incidents)-1]
	own := r.newJudge(evidence).exits(func(i record.Incident) bool {
		return i.Exit == last.Exit || i.Node == last.Node && !i.Exit.Planned && i.Exit.Permit == ""
	})
	e := own[len(own)-1]
	reaction := Reaction{Reason: e.reason, Excuse: e.excuse.Rule, Looping: e.starts > MaxStarts}
	switch {
	case e.Exit.RestartedBy != "":
		return reaction
	case e.excuse.Rule == excuses.PlannedExit:
	case e.Exit.Permit == cluster.AnyExit, e.excuse.Rule == excuses.AnnouncedExit:
		return reaction
	case e.excused(), e.skew.Name != "" && e.GuardsClock:
	case e.crashed || e.Killed || e.Exit.Planned:
		reaction.EndsRun = true
	case !e.served && r.isSpare(e.Node): // its fault removes or restarts it
		return reaction
	case e.Answered:
		reaction.EndsRun = e.under == ""
	default:
		reaction.EndsRun = !e.served || e.starts >= MaxStarts
	}
	reaction.Restart = !reaction.EndsRun
	return reaction
}
