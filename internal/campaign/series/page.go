package series

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/results/answers"
	"coup/internal/results/failurerecord"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/version"
)

// Unfinished is the note in a sweep's provisional report, which remains if the sweep is killed.
const Unfinished = "The sweep has not finished: it is still running, or was killed."

// Info returns the metadata of a sweep that ends now, for its report and the list of runs.
func Info(environment string, first uint64, begun time.Time, options map[string]any) rundir.Info {
	text, _ := json.Marshal(options) // strings and numbers cannot fail
	info := rundir.Info{Name: "sweep", Seed: first, Command: os.Args, Environment: environment, Options: text,
		Started: begun.UTC(), Timeline: record.Timeline{End: time.Since(begun)},
		Versions: map[string]string{"coup": version.Self()}}
	if options["system"] == nil {
		info.Versions["raftnode"] = version.Self()
	}
	return info
}

// RunAndWrite is like Run, and keeps the report in s.Results up to date. The error says why it could not be written.
func (s Series) RunAndWrite(stopCtx, killCtx context.Context, about func() rundir.Info,
	onRun func(done int, r Run)) (Report, error) {
	afterRun := s.SoFar
	s.SoFar = func(r Report) {
		if afterRun != nil && len(r.Runs) > 0 {
			afterRun(r)
		}
		if n := len(r.Runs); n > 0 && r.Runs[n-1].Verdict != record.Pass { // for Failed, in case the sweep is killed
			_ = rundir.WriteJSON(filepath.Join(s.Results, FileReport), r)
		}
		page := r.Page(about(), s.Results)
		page.Notes = []string{Unfinished}
		_ = page.Write(s.Results) // it is written again at the end
	}
	s.SoFar(s.empty())
	all := s.Run(stopCtx, killCtx, onRun)
	return all, errors.Join(rundir.WriteJSON(filepath.Join(s.Results, FileReport), all),
		all.Page(about(), s.Results).Write(s.Results))
}

// Page returns the report of a series whose directory is dir.
func (r Report) Page(about rundir.Info, dir string) report.Series {
	page := report.Series{
		Info: about, Verdict: r.Verdict, Ops: r.Ops, OK: r.OK, Scope: r.Scope, Answers: r.Answers(dir),
		Line:   r.Summary() + "; testing " + cmp.Or(r.System, "raftnode") + ".",
		Repeat: about.Repeat(),
		Files:  []string{FileReport},
		Tables: []report.Table{{Name: "Faults", Rows: r.Kinds()}},
	}
	for i, part := range r.Outcome().Parts {
		run := r.Runs[i]
		if run.Verdict == record.Pass {
			continue
		}
		found := report.Finding{Name: part.Name, Verdict: part.Verdict, Reasons: part.Texts(),
			Ways: []report.Way{{To: "To reproduce", Command: run.Repeat}}}
		if _, err := os.Stat(report.Page(run.Dir)); run.Dir != "" && err == nil {
			found.Page = report.Within(dir, report.Page(run.Dir))
		}
		page.Findings = append(page.Findings, found)
	}
	return page
}

// Answers returns the opening of the reports of a series whose directory is dir.
func (r Report) Answers(dir string) answers.Answers {
	all := checker.Report{Verdict: r.Verdict, Scope: r.Scope, Stats: stats.Stats{Invoked: r.Ops, OK: r.OK}}
	for _, run := range r.Runs {
		for _, f := range run.DistinctFailures {
			f.In = report.Within(dir, filepath.Join(cmp.Or(run.Dir, dir), filepath.FromSlash(f.In)))
			all.DistinctFailures = append(all.DistinctFailures, f)
		}
	}
	a := answers.Of(dir, all)
	if a.Failure == nil {
		a.Headline = r.Outcome().Meaning()
	} else if a.Failure.In == "." { // its run was not kept
		a = a.Without(answers.Commits, answers.Reproduce, answers.Evidence)
	}
	return report.WithRemarks(a, r.Scope)
}

// AddTo adds the runs to a test for the record of failures.
func (r Report) AddTo(t *failurerecord.Test) { t.AddSweep(r.Outcome()) }
