package judge

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/actions"
	"coup/internal/judge/failure"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
)

// Failures groups the reasons of a run, and labels the failures that the run lists as known.
// done holds the run's actions, without which a suspect is described as a whole.
func Failures(r rundir.Record, reasons []record.Reason, done ...actions.Action) []checker.Failure {
	if !slices.ContainsFunc(reasons, failure.IsSymptom) {
		return nil
	}
	dir, info := r.Dir, r.Info
	run := failure.Run{Members: info.Check.Members, Ops: r.Ops, Final: info.Timeline.Final, Events: r.Faults,
		Known: info.Known, Data: info.DataOf, Observations: r.Observations, Incidents: r.Incidents, Actions: done}
	if root, err := os.OpenRoot(rundir.LogsDir(dir)); err == nil {
		defer root.Close()
		clock := info.LogClock()
		run.Logs = failure.Logs{Dir: root.FS(), Sizes: info.LogSizes, Clock: clock}
		run.Logs.Time = func(line string) (time.Duration, bool) {
			at, ok := rundir.LogTime(line, clock)
			return at.Sub(clock), ok
		}
	}
	failures := groupFailures(info, reasons, run)
	confirm(dir, failures, info.Known)
	if control, err := readControl(dir, failures); err == nil { // noteUnusableControl reports an error
		control.Apply(failures)
	}
	for i, f := range failures {
		for _, kept := range info.KeptData {
			if slices.ContainsFunc(f.Reasons, func(j int) bool { return kept.BelongsTo(reasons[j]) }) {
				failures[i].Data = append(failures[i].Data, kept.Path)
			}
		}
	}
	return failures
}

// confirm marks the suspects that a finished minimization of the run in dir has confirmed.
func confirm(dir string, failures []checker.Failure, known []checker.KnownFailure) {
	var minimized struct {
		Signature            string
		Reproduced, Finished bool
		Faults               []struct{ ID int }
		Merged               []int
	}
	err := rundir.ReadBounded(filepath.Join(dir, rundir.FileMinimized), "faults", rundir.MaxSteps,
		migrate.Minimized(dir).Into(&minimized))
	if err != nil || !minimized.Reproduced || !minimized.Finished {
		return
	}
	var kept []int
	for _, f := range minimized.Faults {
		kept = append(kept, f.ID)
	}
	if minimized.Merged != nil {
		kept = minimized.Merged
	}
	for i, f := range failures {
		if failure.HasSignature(f, minimized.Signature) {
			if failure.Confirm(&failures[i], kept); f.Known == "" {
				failure.Label(failures[i:i+1], known)
			}
		}
	}
}

// HistoryFailures returns the distinct failures of a standalone history, which has no faults and no logs.
func HistoryFailures(reasons []record.Reason) []checker.Failure {
	return failure.Group(reasons, failure.Run{})
}

// RecordedFailures returns the distinct failures among the reasons of the run in dir, if its verdict lists none. It is
// fast, because it reads neither the history nor the logs.
func RecordedFailures(dir string, reasons []record.Reason) []checker.Failure {
	if !slices.ContainsFunc(reasons, failure.IsSymptom) {
		return nil
	}
	info, events, err := rundir.LoadFaults(dir)
	if err != nil {
		return nil
	}
	return groupFailures(info, reasons, failure.Run{Members: info.Check.Members, Events: events})
}
