// Package judge decides what the record of a run means. [Verdict] is its entry point: a run that has just ended,
// `coup check` and the corpus all call it, and so reach the same result. The subpackages hold individual rules.
package judge

import (
	"context"
	"path/filepath"
	"time"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/judge/actions"
	"coup/internal/results/rundir"
)

// Options adjust how much work [Verdict] does. The requirements of a run are part of its record.
type Options struct {
	// Quick uses one CPU, skips the self-test and the cross-check of keys that pass, and writes no visualizations of
	// keys that fail.
	Quick bool

	actions ActionLogCheck // continues an earlier check of the same run; may be nil
}

// A Result is a judged record.
type Result struct {
	Dir      string
	Info     rundir.Info
	Evidence record.Evidence // the input of the checkers
	Report   checker.Report
}

// Verdict judges a record, which it leaves unchanged. The record of a run that was killed, or is still in progress,
// never passes.
func Verdict(ctx context.Context, r rundir.Record, o Options) Result {
	judgeImages(ctx, &r)
	evidence, options, check := evidenceOf(r, o.actions), r.Info.CheckOptions(), checker.Check
	if recipe := r.Info.Recipe; recipe != nil {
		options.Recipe = &progress.Recipe{Name: recipe.Name, ElectionTimeout: recipe.ElectionTimeout}
	}
	if o.Quick {
		options.Workers, options.SkipCrossCheck, check = 1, true, checker.Judge
	} else {
		options.Pages = filepath.Join(r.Dir, rundir.DirPages)
	}
	report := check(ctx, evidence, options)
	doubtProjectData(r.Info.ProjectFiles, &report)
	doubtRefusedRenames(r.Info, &report)
	DoubtInherited(r.Info.Inherited, &report)
	doubtCopiedProgram(r.Info.CopiedProgram, evidence.Incidents, &report)
	doubtUnseenSyncs(r.Faults, &report)
	doubtRivalPrimaries(evidence.Observations, &report)
	doubtDelayedReplica(evidence.Ops, &report)
	applyWaivers(r.Info.Check.Waivers, evidence, &report)
	done := actions.Of(evidence)
	report.DistinctFailures = Failures(r, report.Reasons, done...)
	noteStrictDisks(r, &report)
	noteUnusableControl(r.Dir, &report)
	noteParts(report.Scope, done)
	if report.Scope != nil {
		report.Scope.Disruptions = countDisruptions(evidence, done, report)
	}
	report.Scope = withAdded(report.Scope, r.Info.AddedScope)
	return Result{Dir: r.Dir, Info: r.Info, Evidence: evidence, Report: report}
}

// Diagnose returns the quick verdict of the run in dir, which may be in progress. It writes nothing.
func Diagnose(ctx context.Context, dir string) (checker.Report, error) {
	return Follow(dir)(ctx)
}

// IfStopped returns the quick verdict that the run in dir would get if it were stopped now, without its action logs.
// now is the time on its clock, and stalls and starved are the lost times so far, as in record.Evidence.
func IfStopped(ctx context.Context, dir string, now time.Duration,
	stalls, starved []record.Span) (checker.Report, error) {
	r, err := rundir.Read(dir)
	if err != nil {
		return checker.Report{}, err
	}
	r.UnderWay = false
	r.Info.Ended = new(time.Now())
	r.Info.Stalls = stalls
	r.Info.Starved = starved
	r.Info.Timeline.End = now
	r.Info.Timeline.Interrupted = true
	r.Info.Check.ActionLogs = false
	return Verdict(ctx, r, Options{Quick: true, actions: skipActionLogs}).Report, nil
}

// Follow returns a function that is like [Diagnose] for one run in progress, but reads each action of the nodes only
// once. Its calls must not overlap.
func Follow(dir string) func(context.Context) (checker.Report, error) {
	options := Options{Quick: true, actions: ActionLogs()}
	return func(ctx context.Context) (checker.Report, error) {
		r, err := rundir.Read(dir)
		if err != nil {
			return checker.Report{}, err
		}
		return Verdict(ctx, r, options).Report, nil
	}
}
