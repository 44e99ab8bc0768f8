package failure

import (
	"cmp"
	"fmt"
	"slices"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/internal/judge/diagnosis"
	"coup/nemesis"
)

func (r Run) record() diagnosis.Record {
	return diagnosis.Record{Observations: r.Observations, Ops: r.Ops, Actions: r.Actions,
		Incidents: r.Incidents, Members: r.Members, Log: r.Logs.during}
}

// facts returns the symptom in the form that package diagnosis explains.
func (s *symptom) facts(run Run) diagnosis.Symptom {
	d := diagnosis.Symptom{Kind: s.Anomaly.Kind, Nodes: s.nodes, Key: s.Anomaly.Key, Since: s.since, At: s.at,
		Outage: s.role == outage || s.role == partial}
	if d.Outage {
		d.Since = s.onset()
	}
	if wait, found := progress.WaitFor(*s.Anomaly, run.Incidents); found && d.Outage && d.Since == record.Never {
		d.Since, d.At = wait.From, wait.To
	}
	if s.firstStart { // the observations are those of another cluster
		d.Since, d.At = record.Never, record.Never
	}
	return d
}

// titleEndings completes the title of an outage by its mechanism.
var titleEndings = map[string]string{
	diagnosis.Unresponsive:    ", and its nodes did not respond",
	diagnosis.FailedElections: ", and its elections kept failing",
	diagnosis.NoLeader:        ", and had no leader",
	diagnosis.UnstableLeader:  ", and its leader kept changing",
	diagnosis.StuckLeader:     ", although it had a leader",
}

// tell sets the parts of a failure that must all belong to one symptom: the one that its proof shows.
func (s *symptom) tell(f *checker.Failure, run Run) {
	facts := s.facts(run)
	f.Title, f.Observed = s.title()+titleEndings[s.mechanism], run.record().Facts(facts)
	if s.anomaly == staleValue {
		f.Title = cmp.Or(run.record().WrongCAS(facts), f.Title)
	}
	if facts.Moment() != record.Never {
		f.Moment = facts.Moment()
	}
	if s.Hint != "" {
		f.Hint = s.Hint
	}
	missing := run.record().MissingMember(facts)
	if len(f.Suspects) == 0 {
		if missing != "" {
			f.Observed = slices.Insert(f.Observed, 0, missing)
		}
		return
	}
	if trigger, found := diagnosis.Trigger(s.origin().parts(run.Actions), facts); found && trigger.Within != "" {
		f.Suspects[0].Action, f.Suspects[0].ActionAt = run.record().Describe(trigger), trigger.Begun
	}
	if missing != "" { // the suspect and the cause stay, because known failures list them
		f.Suspects[0].Action = missing + " " + SuspectText(f.Suspects[0])
	}
}

// unprovenFault returns a sentence on the latest fault before a symptom if that was never proven active, or "". Such a
// fault is no suspect, but the failure itself may have prevented its proof. If there is a suspect, a fault that had
// ended is not worth mentioning.
func (s *symptom) unprovenFault(faults []*fault, run Run) string {
	facts := s.facts(run)
	moment := facts.Moment()
	var latest *fault
	for _, f := range faults {
		if f.begun <= moment {
			latest = f
		}
	}
	if moment == record.Never || latest == nil || !latest.unproven || s.suspect() != nil && latest.cleared < moment {
		return ""
	}
	trigger, found := diagnosis.Trigger(latest.parts(run.Actions), facts)
	mentioned := facts.Outage && trigger.Request // the facts of an outage have the last request
	if found && trigger.Within != "" && !mentioned {
		return run.record().Describe(trigger)
	}
	return fmt.Sprintf("coup began to inject %s at %s.", latest.source.Label(), format.Time(latest.begun))
}

// parts returns the actions of a fault that is a suspect as a whole although it has several: a reconfiguration, or a
// partition in stages. The calls of a maintenance operation are no such parts. Nor are those of a built-in script
// with another cause, whose last partition would hide that cause.
func (f *fault) parts(all []actions.Action) []actions.Action {
	if f.source.Operation != "" || f.source.Within != "" && len(f.source.Steps()) == 0 {
		return nil
	}
	requests := f.source.Install.Membership != nil || f.class == nemesis.ClassMembership
	if (f.source.Heal.Parts != nil || f.source.Heal.Journal != nil) && !requests && f.cause != Partition {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(all), func(a actions.Action) bool {
		other := f.source.Within != "" && !a.Request // an action beside f is a suspect of its own
		return a.FaultID != f.ID || a.Begun < f.begun || a.Begun > f.cleared || other || a.Name == nemesis.Dismiss
	})
}

// DifferInMechanism reports whether two failures are outages that the nodes' roles tell apart.
func DifferInMechanism(a, b checker.Failure) bool { return differ(a.Mechanism, b.Mechanism) }

// differ reports whether two mechanisms are known and not the same.
func differ(a, b string) bool { return a != "" && b != "" && a != b }
