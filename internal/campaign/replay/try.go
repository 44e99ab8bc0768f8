package replay

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/recurrence"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// A Trial is a run that repeats a recording with a change.
type Trial struct {
	Change recurrence.Change
	Script Script
	// earlier has the directories of trials with the same change. The conditions that they have recreated count too.
	earlier []string
}

// A Player runs a script in a new cluster.
type Player func(Script) (runner.Conclusion, error)

// A Result is what a trial says about the recorded failure.
type Result struct {
	runner.Conclusion
	Match   recurrence.Match
	Failure checker.Failure // the closest one
	Unmet   []string        // a phrase for each condition of the recorded failure that it lacked
	// Unchanged means that it passed, with all those conditions, on the build that had failed. It has missed the bug.
	Unchanged bool

	change recurrence.Change
}

// Exact returns the recording of a failure in a simulation, which recreates all conditions by itself.
func Exact(f checker.Failure) *Recording { return &Recording{Failure: f} }

// Try runs the recording again, and compares the run with the recorded failure and its conditions. An error comes from
// play.
func (r *Recording) Try(t Trial, play Player) (Result, error) {
	conclusion, err := play(t.Script)
	result := Result{Conclusion: conclusion, change: t.Change}
	if err != nil {
		return result, err
	}
	result.Failure, result.Match = recurrence.Compare(r.Failure, result.Report)
	if result.Report.Verdict == record.Pass || t.Change.OmitsFaults() {
		result.Unmet = unmet(r.conditionsOf(t), append(slices.Clip(t.earlier), result.Dir))
	}
	return result, nil
}

// Qualify makes a run inconclusive, also in its directory, if it has passed without the conditions of the failure, or
// is Unchanged.
func (r *Result) Qualify(ctx context.Context) error {
	if r.Report.Verdict != record.Pass || len(r.Unmet) == 0 && !r.Unchanged {
		return nil
	}
	reason := record.Reason{Verdict: record.Inconclusive, Checker: runner.NameRun, Text: r.String()}
	if r.Unchanged {
		reason.Text, reason.Waiver = missedText, changedWaiver
	}
	err := rundir.AddFinding(r.Dir, reason)
	if err == nil {
		r.Report, err = report.Check(ctx, r.Dir)
	}
	return err
}

// The exit codes that `git bisect run` expects.
const (
	gitGood = 0
	gitBad  = 1
	GitSkip = 125
)

// GitBisectCode returns whether the program under test has the recorded failure. A commit is good only if the replay
// passed. One that fails in another way cannot be tested, since that failure may hide the recorded one. That includes a
// similar failure, which another bug can cause just as well.
func (r Result) GitBisectCode() int {
	switch r.Answer() {
	case recurrence.Reproduced:
		return gitBad
	case recurrence.Absent:
		return gitGood
	}
	return GitSkip
}

// Answer returns what the replay says about the recorded failure.
func (r Result) Answer() recurrence.Answer {
	return r.change.Decide(r.Match, r.Report.Verdict, len(r.Unmet) == 0 && r.missed() == "")
}

// missed returns a fault type that never hit its recorded crash point or role, or "". The replay then passes without
// having tested it: another build may no longer have the operation, but it may also only have renamed the file.
func (r Result) missed() string {
	for _, f := range r.Report.Faults {
		if r.change == recurrence.AnotherBuild && f.Missed > 0 && f.Installed == 0 {
			return f.Fault
		}
	}
	return ""
}

// String says whether the failure was reproduced.
func (r Result) String() string {
	switch {
	case r.Match == recurrence.Same:
		return "Reproduced: " + r.Failure.Signature
	case r.Match == recurrence.Similar:
		return "A failure with a different signature appeared, which the same bug may cause: " + r.Failure.Signature
	case r.Match == recurrence.Different:
		return "Not reproduced, but a different failure appeared: " + r.Failure.Signature
	case r.Unchanged:
		return missedText + " To try harder, raise --budget. To test a fix, pass its program with --binary, or add " +
			"--changed if coup cannot see the fix."
	case len(r.Unmet) > maxNamedConditions:
		return cannotTell(fmt.Sprintf("%s; and %d more", strings.Join(r.Unmet[:maxNamedConditions], "; "),
			len(r.Unmet)-maxNamedConditions))
	case len(r.Unmet) > 0:
		return cannotTell(strings.Join(r.Unmet, "; "))
	case strings.Contains(r.missed(), "+"):
		return cannotTell("the maintenance of " + r.missed() + " never succeeded, or the fault missed it")
	case r.missed() != "":
		return cannotTell(r.missed() + " never hit the recorded crash point or role")
	case r.Report.Verdict != record.Pass:
		return cannotTell("its verdict is " + string(r.Report.Verdict))
	}
	return "The failure did not appear."
}
