package replay

import (
	"time"

	"coup/checker/growth"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/judge/age"
	"coup/internal/judge/recurrence"
)

// TooYoung begins the phrase for a replay that lacked the age of the cluster.
const TooYoung = "its cluster was too young, with "

// setAge sets r.Age from the run's evidence, if the run is a window of a soak.
func (r *Recording) setAge(evidence record.Evidence) {
	if r.Info.Window == nil {
		return
	}
	until := record.Never
	if r.Failure.At > 0 {
		until = r.Failure.At
	}
	r.Age = r.Info.Window.Age.After(evidence, until)
	if r.Failure.Checker == growth.Name { // a trend reaches its limit at a less certain time
		r.Age = r.Age.Doubled()
	}
}

// ageAtEnd returns how old the cluster was when the run ended, or the zero Age if its history is unreadable.
func (r *Recording) ageAtEnd() (reached age.Age) {
	_, evidence, err := judge.Load(r.Dir)
	if err != nil {
		return reached
	}
	if r.Info.Window != nil {
		reached = r.Info.Window.Age
	}
	return reached.After(evidence, record.Never)
}

// ageConditions returns the condition that a cluster is as old as the one that failed, if that was in a soak.
func (r *Recording) ageConditions() []condition {
	if r.Info.Window == nil && r.Info.Check.Continued {
		return []condition{{unmet: "the failure may need an old cluster, whose age the soak did not record, " +
			"so repeat that soak", metBy: func(*Recording) bool { return false }}}
	}
	if r.Age == (age.Age{}) {
		return nil
	}
	lacks := age.Age{}.Lacks(r.Age)
	return []condition{{
		unmet:  TooYoung,
		detail: &lacks,
		metBy: func(replay *Recording) bool {
			lacks = replay.ageAtEnd().Lacks(r.Age)
			return lacks == ""
		}}}
}

// NeedsAging reports whether the attempts that led to a result have left it open, and had too young a cluster.
func (r *Recording) NeedsAging(result Result) bool {
	return r.Info.Window != nil && result.Match == recurrence.NoFailure && result.Report.Verdict != record.Harness &&
		len(unmet(r.ageConditions(), []string{result.Dir})) > 0
}

// Simulated returns the recording for a replay in the simulator, which recreates all conditions but the age of a soak's
// cluster. It must follow Focus.
func (r *Recording) Simulated() *Recording {
	exact := Exact(r.Failure)
	exact.Age, exact.Info.Window, exact.Info.Check.Continued = r.Age, r.Info.Window, r.Info.Check.Continued
	return exact
}

// AgedScript returns the script for a cluster that has reached r.Age: all recorded faults, and then the suspects.
func (r *Recording) AgedScript(budget time.Duration) Script {
	first, _, repeated := r.suspectFaults()
	return r.whole(repeated, max(budget-r.Options.WarmUp, Span(r.Faults)+minRounds*Span(first)))
}

// Doubts returns why the run in dir cannot show that the failure is gone, or nothing if it had all conditions.
func (r *Recording) Doubts(dir string) (phrases []string, sentence string) {
	result := Result{Unmet: unmet(r.conditions(), []string{dir})}
	if len(result.Unmet) == 0 {
		return nil, ""
	}
	return result.Unmet, result.String()
}
