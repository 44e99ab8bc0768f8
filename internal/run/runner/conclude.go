package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/internal/judge/outcome"
	"coup/internal/results/rundir"
)

// check is the last phase. It checks the records, saves the nodes' logs and, unless the run passed, their data, and
// removes the cluster.
//
// [judge.Verdict] passes the record to [checker.Check], which runs every checker, Porcupine among them. Then
// [checker.Conclude] decides the verdict.
func (r *running) check(killCtx context.Context, render Renderer) (Conclusion, error) {
	r.disconnect()
	r.announcer.close()
	if err := r.Run.Close(); err != nil {
		r.problem("The run's files could not be written: %v.", err)
	}
	r.reportCrashPoints(killCtx)
	r.noteCaveats()
	r.noteDiskLimits(killCtx) // some depend on the calls that the program has made
	r.awaitLastExits(killCtx)
	r.collect(killCtx, false)
	r.recordLastExits()
	r.recordUnreadLogs(killCtx)
	r.finishLogs()
	if err := r.followUpExits(killCtx); err != nil {
		return Conclusion{}, err
	}
	report := r.verdict(killCtx, render)
	if report.Verdict == record.Violation && r.Proven != nil {
		r.Proven(Conclusion{Report: report, Dir: r.Run.Dir(), Unwritten: r.unwritten})
	}
	found := len(r.info.Problems) + len(r.info.Findings)
	if report.Verdict != record.Pass && !r.isUnneeded(report) {
		r.collect(killCtx, true)
		if r.info.Program != nil {
			if err := r.Run.KeepProgram(r.info.Program); err != nil {
				r.unwritten = errors.Join(r.unwritten, fmt.Errorf("the node binary could not be saved: %w", err))
			}
		}
	}
	late := r.finishLogs() // the nodes have kept running during the check
	r.removeNamespace(killCtx)
	r.close()
	if late += r.recordLastExits(); late > 0 || len(r.info.Problems)+len(r.info.Findings) > found {
		report = r.verdict(killCtx, render)
	}
	return Conclusion{Report: report, Dir: r.Run.Dir(), Unwritten: r.unwritten}, nil
}

// isUnneeded reports whether the run is an additional cluster that has merely tested too little, for example because
// another one has failed. Nobody will look at its data.
func (r *running) isUnneeded(report checker.Report) bool {
	return r.Team.Additional && !slices.ContainsFunc(report.Reasons, func(reason record.Reason) bool {
		return reason.Gap == ""
	})
}

// verdict completes run.json and judges the run's record. The verdict is valid even if the reports cannot be written.
func (r *running) verdict(ctx context.Context, render Renderer) checker.Report {
	begun := time.Now()
	ended := begun.UTC()
	r.info.Ended = &ended
	r.Observer.Step(Step{Name: "check", State: StepBegan})
	recorded, err := r.Run.Seal(r.info)
	result := judge.Verdict(ctx, recorded, judge.Options{})
	r.unwritten = nil
	if err = errors.Join(err, r.publish(result, render)); err != nil {
		r.unwritten = &rundir.UnwrittenError{Err: err}
	}
	r.Observer.Step(Step{Name: "check", Detail: format.Of(result.Report.Stats.Invoked, "operation"), State: StepDone,
		Took: time.Since(begun)})
	return result.Report
}

// publish writes the verdict and the reports of the run.
func (r *running) publish(result judge.Result, render Renderer) error {
	run := outcome.OfRun(result.Dir, result.Report)
	if r.ReportOnlyFailures && (run.Verdict == record.Pass || run.TestedTooLittle()) {
		return nil
	}
	err := rundir.WriteVerdict(result.Dir, result.Report)
	if render != nil && !r.VerdictOnly {
		err = errors.Join(err, render(result))
	}
	return err
}

// collect copies the nodes' logs into the run's directory, and also their data if data is set.
func (r *running) collect(killCtx context.Context, data bool) {
	if r.cluster == nil || killCtx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(killCtx, collectBound)
	defer cancel()
	stalls := detectStalls(time.Now())
	defer stalls.Close()
	if err := r.cluster.Collect(ctx, data); err != nil && killCtx.Err() == nil {
		r.failed(stalls, "The nodes' logs could not be collected: %v.", err)
	}
}

// redactLogs removes the secrets that are left in the logs, once.
func (r *running) redactLogs() {
	if r.dir == "" || r.logsRedacted {
		return
	}
	r.logsRedacted = true
	if err := rundir.RedactLogs(r.dir); err != nil {
		r.problem("The logs may contain secrets, because they could not be redacted: %v.", err)
	}
}

// close removes the cluster. It is idempotent.
func (r *running) close() {
	defer r.redactLogs()
	if r.world != nil {
		r.world.Close()
	}
	if r.cluster == nil {
		return
	}
	begun := time.Now()
	stalls := detectStalls(begun)
	defer stalls.Close()
	r.dismantle()
	r.Observer.Step(Step{Name: "remove the cluster", State: StepBegan})
	if err := CloseCluster(r.cluster); err != nil {
		r.Observer.Step(Step{Name: "remove the cluster", Detail: "run `coup clean` to remove the leftovers", State: StepFailed,
			Took: time.Since(begun)})
		r.failed(stalls, "The cluster could not be removed: %v.", err)
	} else {
		r.Observer.Step(Step{Name: "remove the cluster", State: StepDone, Took: time.Since(begun)})
	}
	r.cluster = nil
}

// CloseCluster removes the cluster, even after an interrupt.
func CloseCluster(c cluster.Cluster) error {
	ctx, cancel := context.WithTimeout(context.Background(), closeBound)
	defer cancel()
	return c.Close(ctx)
}
